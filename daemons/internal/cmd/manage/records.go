package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/nvme/pool"
)

var (
	errNoRecords   = errors.New("no erase record matches; see " + Program + " nvme records, and nvme list for erases that have not finished")
	errBrokenChain = errors.New("the chain of erase records is broken; compare it with records.jsonl on the drive's host")
)

func recordFlags(formats ...string) []config.Option {
	return append(cli.OutputFlags(formats...),
		cli.StringFlag("instance UUID", "select the erases that followed this instance"),
		cli.StringFlag("serial", "select the drive with this serial number"),
		cli.StringFlag("host", "select the erases on this host"))
}

func (t Tool) nvmeRecordsCommand() cli.Command {
	return cli.Command{
		Use: "records", Short: "List erase records", Example: Program + " nvme records --serial S4CNNX0N800123",
		Flags: recordFlags("table", "json", "html"), Run: t.withStore((*session).listRecords),
	}
}

func (t Tool) nvmeVerifyChainCommand() cli.Command {
	return cli.Command{
		Use: "verify-chain", Short: "Check the hash chain of the erase records", Long: "Exits with code 1 if a chain is broken.",
		Example: Program + " nvme verify-chain --host compute-1", Flags: recordFlags("text", "json"), Run: t.withStore((*session).verifyChain),
	}
}

func (s *session) recordFilter() store.EraseFilter {
	value := func(flag string) string { return strings.TrimSpace(s.String(flag)) }
	filter := store.EraseFilter{Instance: value("instance"), Serial: value("serial"), Host: value("host")}
	if len(s.Args) > 0 {
		filter.Attempt = s.Args[0]
	}
	return filter
}

// loadRecords returns the selected records, oldest first, and all records of the same drives.
func (s *session) loadRecords(ctx context.Context) (selected, history []checkedRecord, err error) {
	filter := s.recordFilter()
	stored, err := s.store.EraseRecords(ctx, filter)
	if err != nil {
		return nil, nil, err
	}
	matches := len(stored)
	if matches == 0 && filter.Host != "" {
		if err := s.requireStoredHost(ctx, filter.Host); err != nil {
			return nil, nil, err
		}
	}
	if filter != (store.EraseFilter{}) {
		if stored, err = s.appendDriveHistories(ctx, stored); err != nil {
			return nil, nil, err
		}
	}
	history = checkRecords(stored)
	selected = slices.Clone(history[:matches])
	slices.SortStableFunc(selected, func(a, b checkedRecord) int { return a.Finished.Compare(b.Finished) })
	return selected, history, nil
}

// requireStoredHost checks that the database has devices or erase records for a host. Erase records remain after "host
// forget".
func (s *session) requireStoredHost(ctx context.Context, host string) error {
	if devices, err := s.store.DevicesByHostname(ctx, host); err != nil || len(devices) > 0 {
		return err
	}
	if records, err := s.store.EraseRecords(ctx, store.EraseFilter{Host: host}); err != nil || len(records) > 0 {
		return err
	}
	return fmt.Errorf("unknown host %q: it has no devices and no erase records; see %s nvme list", host, Program)
}

// appendDriveHistories appends the remaining records of each drive that appears in records.
func (s *session) appendDriveHistories(ctx context.Context, records []store.EraseRecord) ([]store.EraseRecord, error) {
	var serials []string
	loaded := map[string]bool{}
	for _, r := range records {
		loaded[r.Digest] = true
		if parsed, err := pool.ParseRecord(r.Line); err == nil {
			serials = append(serials, parsed.Serial)
		}
	}
	slices.Sort(serials)
	for _, serial := range slices.Compact(serials) {
		history, err := s.store.EraseRecords(ctx, store.EraseFilter{Serial: serial})
		if err != nil {
			return nil, err
		}
		for _, r := range history {
			if !loaded[r.Digest] {
				records, loaded[r.Digest] = append(records, r), true
			}
		}
	}
	return records, nil
}

func (s *session) listRecords(ctx context.Context) error {
	records, _, err := s.loadRecords(ctx)
	if err != nil {
		return err
	}
	header := []string{"FINISHED", "HOST", "SERIAL", "INSTANCE", "METHOD", "RESULT", "ATTEMPT", "CHAIN"}
	row := func(r checkedRecord) []string {
		return []string{formatRecordTime(r.Finished), r.Host, r.Serial, r.Instance, string(r.Method), r.Result, r.Attempt, cmp.Or(r.ChainProblem, "intact")}
	}
	if s.Format() != "html" {
		return cli.WriteList(s.Call, records, header, row)
	}
	p := page{Title: "NVMe erase records", Header: header, Notes: []string{chainProves, chainDoesNotProve}}
	for _, r := range records {
		p.Rows = append(p.Rows, row(r))
	}
	return writeHTMLPages(s.Stdout, []page{p})
}

func (s *session) verifyChain(ctx context.Context) error {
	_, history, err := s.loadRecords(ctx)
	if err != nil {
		return err
	}
	if len(history) == 0 {
		return errNoRecords
	}
	summary := summarizeChains(history)
	if s.Format() == "json" {
		err = cli.WriteJSON(s.Stdout, summary)
	} else {
		err = writeTextPages(s.Stdout, []page{{Title: "NVMe erase records", Rows: chainRows(summary), Notes: []string{chainProves, chainDoesNotProve}}})
	}
	if err == nil && len(summary.Problems) > 0 {
		return errBrokenChain
	}
	return err
}

func chainRows(summary chainSummary) [][]string {
	verdict := "intact"
	if len(summary.Problems) > 0 {
		verdict = "BROKEN"
	}
	rows := [][]string{{"Hash chain", fmt.Sprintf("%s (records: %d, chains: %d)", verdict, summary.Records, summary.Chains)}}
	for _, problem := range summary.Problems {
		rows = append(rows, []string{"Chain problem", problem})
	}
	return rows
}

func formatRecordTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }
