package manage

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
)

// sheet builds the text of a view of one device or server.
type sheet struct{ strings.Builder }

// addField puts a label before the first of its lines. It omits empty lines.
func (s *sheet) addField(label string, lines ...string) {
	label += ":"
	for _, line := range lines {
		if line != "" {
			fmt.Fprintf(s, "%-8s %s\n", label, cli.Printable(line))
			label = ""
		}
	}
}

// addTable omits a table that has only its header.
func (s *sheet) addTable(rows [][]string) {
	if len(rows) > 1 {
		s.WriteString("\n")
		_ = cli.WriteTable(s, rows) // a strings.Builder cannot fail
	}
}

func joinNonEmpty(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), separator)
}

func formatUTC(t time.Time) string { return t.UTC().Format(time.DateTime) }
