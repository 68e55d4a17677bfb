package manage

import (
	_ "embed" // for pageTemplate
	"fmt"
	"html/template"
	"io"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
	"github.com/go-cyborg/cyborg/daemons/internal/fleet/erasure"
)

//go:embed nvme_page.html
var pageTemplate string

// writeHTMLPages writes one self-contained HTML document with a page break after each page.
func writeHTMLPages(w io.Writer, pages []erasure.Page) error {
	t, err := template.New("page").Parse(pageTemplate)
	if err != nil {
		return err
	}
	return t.Execute(w, pages)
}

func writeTextPages(w io.Writer, pages []erasure.Page) error {
	for _, p := range pages {
		fmt.Fprintf(w, "%s\n\n", cli.Printable(p.Title))
		if err := cli.WriteTable(w, p.Rows); err != nil {
			return err
		}
		if _, err := fmt.Fprintf(w, "\n%s\n\n", strings.Join(p.Notes, "\n")); err != nil {
			return err
		}
	}
	return nil
}
