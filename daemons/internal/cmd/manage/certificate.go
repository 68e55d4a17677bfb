package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/pool"
)

const certificateScope = "This document covers one erase of one drive, as reported by the agent on the drive's host. " +
	"It says nothing about other drives or about data written afterwards."

func (t Tool) nvmeCertificateCommand() cli.Command {
	return cli.Command{
		Use: "certificate [ATTEMPT]", Short: "Print the erasure certificate of each selected drive",
		Long: "Uses the newest selected record of each drive. Exits with code 1 if that erase failed or read nothing back,\n" +
			"its chain is broken, or the instance had a drive that has no erase record yet.",
		Example: Program + " nvme certificate --instance " + exampleUUID + " -o html", MaxArgs: 1,
		Flags: recordFlags("text", "json", "html"), Run: t.withStore((*session).printCertificates),
	}
}

// certificate describes one erase of one drive.
type certificate struct {
	// Valid is true if the erase succeeded, the drive was read back to verify it, and the hash chain of the drive's
	// records is intact.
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
	hasSuccessor := map[string]bool{} // order records by their hash chain, because the host's clock may be wrong
	for _, r := range selected {
		hasSuccessor[r.PreviousLine] = true
	}
	var certificates []certificate
	done := map[[3]string]bool{}
	for _, r := range slices.Backward(selected) {
		drive := [3]string{r.Host, r.Address, r.Serial} // the virtual functions of a drive share its serial number
		if done[drive] || hasSuccessor[r.SHA256] && r.ChainProblem == "" {
			continue
		}
		done[drive] = true
		chain := summarizeChains(bySerial[r.Serial])
		certificates = append(certificates, certificate{
			Valid: r.isVerifiedClean() && len(chain.Problems) == 0, Scope: certificateScope, Record: r, Chain: chain,
		})
	}
	return certificates
}

// isVerifiedClean reports whether the erase succeeded and was verified. Records from older releases can say "clean"
// without any verification.
func (r checkedRecord) isVerifiedClean() bool {
	v := r.Verification
	return r.Result == nvme.ResultClean && v.Patterns+v.Hashes+v.Samples > 0
}

// dropRepeats removes the records of repeat erases, which ran after the owner's data had already been erased.
func dropRepeats(records []checkedRecord) []checkedRecord {
	return slices.DeleteFunc(slices.Clone(records), func(r checkedRecord) bool {
		return r.IsRepeat && slices.ContainsFunc(records, func(first checkedRecord) bool {
			return !first.IsRepeat && first.Owner == r.Owner && first.Device == r.Device && first.isVerifiedClean()
		})
	})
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
	if s.recordFilter().Instance != "" {
		selected = dropRepeats(selected)
	}
	certificates := buildCertificates(selected, history)
	var pages []page
	for _, c := range certificates {
		pages = append(pages, c.buildPage())
		if !c.Valid {
			problems = append(problems, fmt.Errorf("drive %q has no valid certificate: its erase failed or read nothing back, or its chain is broken", c.Record.Serial))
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

// checkInstanceDrives reports each drive that the instance used and that has no erase record. Without this check, an
// incomplete set of certificates could look complete.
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
	unrecorded := map[string]store.Assignment{} // by device
	for _, a := range assignments {
		unrecorded[a.DeviceUUID] = a
		if slices.ContainsFunc(records, func(r checkedRecord) bool { return r.ARQ == a.ARQUUID && r.Device == a.DeviceUUID }) {
			delete(unrecorded, a.DeviceUUID)
		}
	}
	var problems []error
	for _, drive := range drives {
		if _, isUnrecorded := unrecorded[drive.UUID]; isUnrecorded || strings.EqualFold(drive.Instance, filter.Instance) {
			problems = append(problems, fmt.Errorf("the instance's drive %s on %q (%s) has no erase record yet", drive.UUID, drive.Host, drive.State))
		}
		delete(unrecorded, drive.UUID)
	}
	for _, device := range slices.Sorted(maps.Keys(unrecorded)) {
		problems = append(problems, s.checkRemovedDevice(ctx, unrecorded[device], records))
	}
	return errors.Join(problems...)
}

// checkRemovedDevice returns an error if an instance's drive was removed from the database before it was erased. The
// check passes if the same drive was erased later under a new device UUID. A removed device counts as a drive only if
// it has earlier erase records.
func (s *session) checkRemovedDevice(ctx context.Context, a store.Assignment, records []checkedRecord) error {
	stored, err := s.store.EraseRecords(ctx, store.EraseFilter{Host: a.Hostname})
	if err != nil {
		return err
	}
	for _, record := range slices.Backward(stored) {
		earlier, err := pool.ParseRecord(record.Line)
		if err != nil || earlier.Device != a.DeviceUUID {
			continue
		}
		if slices.ContainsFunc(records, func(r checkedRecord) bool { return r.ARQ == a.ARQUUID && r.Serial == earlier.Serial }) {
			return nil
		}
		return fmt.Errorf("the instance's drive %s on %q was removed and has no erase record for the instance; see %s nvme records --serial %q",
			a.DeviceUUID, a.Hostname, Program, earlier.Serial)
	}
	return nil
}

func (c certificate) buildPage() page {
	const notRecorded = "none recorded"
	r, v := c.Record, c.Record.Verification
	p := page{Title: "Certificate of NVMe erasure", Notes: []string{c.Scope, chainProves, chainDoesNotProve}}
	if !c.Valid {
		p.Title, p.Invalid = "NOT A CERTIFICATE: the erase failed, or it or its record cannot be verified", true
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
