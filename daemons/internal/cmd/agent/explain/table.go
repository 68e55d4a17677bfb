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

// Table writes a line for each function, then what is wrong.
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
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", address, f.IDs, plain(f.Name), plain(f.Class), plain(orDash(f.Driver)), number(f.IOMMUGroup), number(f.NUMANode),
			f.Verdict, plain(strings.Join(reasons, "; ")))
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
			fmt.Fprintln(w, " ", plain(text))
		}
	}
	if h.Note != "" {
		fmt.Fprintf(w, "\n%s\n", plain(h.Note))
	}
	return nil
}

// JSON writes the host for programs.
func JSON(w io.Writer, h *Host) error {
	out := json.NewEncoder(w)
	out.SetEscapeHTML(false)
	out.SetIndent("", "  ")
	return out.Encode(h)
}

func number(n *int) string {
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

// plain keeps a text of the host from moving the cursor of a terminal or turning the direction of a line.
func plain(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) {
			return ' '
		}
		return r
	}, text)
}
