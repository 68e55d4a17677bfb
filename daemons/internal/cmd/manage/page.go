package manage

import (
	_ "embed" // for pageTemplate
	"fmt"
	"html/template"
	"io"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
)

//go:embed page.html
var pageTemplate string

// page is a printable document: a title, a table and closing notes.
type page struct {
	Title   string
	Invalid bool     // highlights the title as a warning
	Header  []string // nil for a table of labels and values
	Rows    [][]string
	Notes   []string
}

// writeHTMLPages writes one self-contained HTML document with a page break after each page.
func writeHTMLPages(w io.Writer, pages []page) error {
	t, err := template.New("page").Parse(pageTemplate)
	if err != nil {
		return err
	}
	return t.Execute(w, pages)
}

func writeTextPages(w io.Writer, pages []page) error {
	for _, p := range pages {
		fmt.Fprintf(w, "%s\n\n", p.Title)
		if err := cli.WriteTable(w, p.Rows); err != nil {
			return err
		}
		if _, err := fmt.Fprintf(w, "\n%s\n\n", strings.Join(p.Notes, "\n")); err != nil {
			return err
		}
	}
	return nil
}
