package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/nvme"
)

const certificateScope = "This document covers one erase of one drive, as reported by the agent on the drive's host. " +
	"It says nothing about other drives or about data written afterwards."

func (t Tool) nvmeCertificateCommand() cli.Command {
	return cli.Command{
		Use: "certificate [ATTEMPT]", Short: "Print the erasure certificate of each selected drive",
		Long: "Uses the newest selected record of each drive. Exits with code 1 if that erase failed, its chain is broken,\n" +
			"or the instance had a drive that has no erase record yet.",
		Example: Program + " nvme certificate --instance " + exampleUUID + " -o html", MaxArgs: 1,
		Flags: recordFlags("text", "json", "html"), Run: t.withStore((*session).printCertificates),
	}
}

// certificate describes one erase of one drive.
type certificate struct {
	// Valid is true if the erase succeeded and the drive's chain is intact.
	Valid  bool          `json:"valid"`
	Scope  string        `json:"scope"`
	Record checkedRecord `json:"record"`
	Chain  chainSummary  `json:"chain"`
}

// buildCertificates returns a certificate for the newest selected record of each drive.
func buildCertificates(selected, history []checkedRecord) []certificate {
	bySerial := map[string][]checkedRecord{}
	for _, r := range history {
		bySerial[r.Serial] = append(bySerial[r.Serial], r)
	}
	var certificates []certificate
	done := map[[2]string]bool{}
	for _, r := range slices.Backward(selected) {
		drive := [2]string{r.Device, r.Serial} // the virtual functions of a drive share its serial number
		if done[drive] {
			continue
		}
		done[drive] = true
		chain := summarizeChains(bySerial[r.Serial])
		certificates = append(certificates, certificate{
			Valid: r.Result == nvme.ResultClean && len(chain.Problems) == 0, Scope: certificateScope, Record: r, Chain: chain,
		})
	}
	return certificates
}

func (s *session) printCertificates(ctx context.Context) error {
	if s.recordFilter() == (store.EraseFilter{}) {
		return cli.Usagef("name an attempt, or use --instance, --serial or --host")
	}
	selected, history, err := s.loadRecords(ctx)
	if err != nil {
		return err
	}
	problems := []error{s.checkInstanceDrives(ctx, selected)}
	if len(selected) == 0 {
		return errors.Join(errNoRecords, problems[0])
	}
	certificates := buildCertificates(selected, history)
	var pages []page
	for _, c := range certificates {
		pages = append(pages, c.buildPage())
		if !c.Valid {
			problems = append(problems, fmt.Errorf("drive %q has no valid certificate: its erase failed or its chain is broken", c.Record.Serial))
		}
	}
	switch s.Format() {
	case "json":
		err = cli.WriteJSON(s.Stdout, certificates)
	case "html":
		err = writeHTMLPages(s.Stdout, pages)
	default:
		err = writeTextPages(s.Stdout, pages)
	}
	return errors.Join(append(problems, err)...)
}

// checkInstanceDrives reports the drives of an instance that have no erase record, so that the certificates of its other
// drives are not mistaken for a complete set.
func (s *session) checkInstanceDrives(ctx context.Context, records []checkedRecord) error {
	filter := s.recordFilter()
	if filter != (store.EraseFilter{Instance: filter.Instance}) {
		return nil
	}
	assignments, err := s.store.Assignments(ctx, strings.ToLower(filter.Instance))
	if err != nil {
		return err
	}
	drives, err := s.store.DriveList(ctx)
	if err != nil {
		return err
	}
	var problems []error
	for _, drive := range drives {
		var lastARQ string
		for _, a := range assignments {
			if a.DeviceUUID == drive.UUID {
				lastARQ = a.ARQUUID
			}
		}
		recorded := slices.ContainsFunc(records, func(r checkedRecord) bool { return r.ARQ == lastARQ })
		if strings.EqualFold(drive.Instance, filter.Instance) || lastARQ != "" && !recorded {
			problems = append(problems, fmt.Errorf("the instance's drive %s on %q (%s) has no erase record yet", drive.UUID, drive.Host, drive.State))
		}
	}
	return errors.Join(problems...)
}

func (c certificate) buildPage() page {
	const notRecorded = "none recorded"
	r, v := c.Record, c.Record.Verification
	p := page{Title: "Certificate of NVMe erasure", Notes: []string{c.Scope, chainProves, chainDoesNotProve}}
	if !c.Valid {
		p.Title, p.Invalid = "NOT A CERTIFICATE: the erase failed or its record cannot be verified", true
	}
	add := func(label, value string) {
		if value != "" {
			p.Rows = append(p.Rows, []string{label, value})
		}
	}
	add("Result", r.Result)
	add("Reason", r.Reason)
	add("Serial number", r.Serial)
	add("Model", r.Model)
	add("Firmware", r.Firmware)
	add("Host", r.Host)
	add("PCI address", r.Address)
	add("Device", r.Device)
	add("Instance", cmp.Or(r.Instance, notRecorded))
	add("Project", cmp.Or(r.Project, notRecorded))
	add("ARQ", cmp.Or(r.ARQ, notRecorded))
	add("Method", string(r.Method))
	add("Assurance", string(r.Assurance))
	add("Verification", fmt.Sprintf("%s; %d test patterns and %d samples of old data checked", cmp.Or(v.Mode, "none"), v.Patterns, v.Hashes))
	if v.BytesTotal > 0 {
		add("Read back", fmt.Sprintf("%d of %d bytes; %d reads returned no data", v.BytesRead, v.BytesTotal, v.Unreadable))
	} else {
		add("Read back", "amount not recorded")
	}
	for _, note := range r.Notes {
		add("Note", note)
	}
	add("Started", formatRecordTime(r.Started))
	add("Finished", formatRecordTime(r.Finished))
	add("Attempt", r.Attempt)
	add("Record SHA-256", r.SHA256)
	p.Rows = append(p.Rows, chainRows(c.Chain)...)
	return p
}
