package explain

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"unicode"
)

// Table writes one line per function, followed by problems and warnings.
func Table(w io.Writer, h *Host) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "ADDRESS\tIDS\tNAME\tCLASS\tDRIVER\tGROUP\tNODE\tVERDICT\tREASON")
	for i := range h.Functions {
		f := &h.Functions[i]
		address := f.Address
		if f.Parent != "" {
			address = " " + address // below its physical function
		}
		reasons := []string{f.Reason}
		for _, r := range f.Reports {
			reasons = append(reasons, r.Driver+" reports "+r.Provider+" ("+r.ResourceClass+")")
		}
		for _, holder := range f.Holders {
			reasons = append(reasons, holder.String())
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", address, f.IDs, stripControls(f.Name), stripControls(f.Class), stripControls(orDash(f.Driver)), formatNumber(f.IOMMUGroup), formatNumber(f.NUMANode),
			f.Verdict, stripControls(strings.Join(reasons, "; ")))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	for _, part := range []struct {
		title string
		texts []string
	}{{"An agent does not start with this configuration:", h.Problems}, {"Warnings:", h.Warnings}} {
		if len(part.texts) > 0 {
			fmt.Fprintf(w, "\n%s\n", part.title)
		}
		for _, text := range part.texts {
			fmt.Fprintln(w, " ", stripControls(text))
		}
	}
	if h.Note != "" {
		fmt.Fprintf(w, "\n%s\n", stripControls(h.Note))
	}
	return nil
}

// JSON writes the host as indented JSON.
func JSON(w io.Writer, h *Host) error {
	out := json.NewEncoder(w)
	out.SetEscapeHTML(false)
	out.SetIndent("", "  ")
	return out.Encode(h)
}

func formatNumber(n *int) string {
	if n == nil {
		return "-"
	}
	return strconv.Itoa(*n)
}

func orDash(text string) string {
	if text == "" {
		return "-"
	}
	return text
}

// stripControls replaces non-printing characters with spaces, so that strings from the host cannot move the terminal
// cursor or change text direction.
func stripControls(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) {
			return ' '
		}
		return r
	}, text)
}
