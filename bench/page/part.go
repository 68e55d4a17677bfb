package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/internal/benchreport"
)

const chartDir = "charts"

// part is the parsed result of one bench/NAME/report.
type part struct {
	name    string
	machine string // hardware and software versions
	run     string // date, commit, duration and load
	body    string
	targets []benchreport.Target
	charts  map[string]string // SVG by path
}

// readParts reads all results. Those about reconciliation come first, and then the others about the daemons.
func readParts(results fs.FS) ([]*part, error) {
	files, err := fs.Glob(results, "*.txt")
	if err != nil {
		return nil, err
	}

	var parts []*part
	for _, file := range files {
		text, err := fs.ReadFile(results, file)
		if err != nil {
			return nil, err
		}

		p, err := parsePart(strings.TrimSuffix(file, ".txt"), string(text))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}

		parts = append(parts, p)
	}

	first := []string{"reconcile", "conductor", "placement", "agents", "growth", "store", "api", "sets", "fleet"}
	rank := func(p *part) int {
		if i := slices.Index(first, p.name); i >= 0 {
			return i
		}
		return len(first)
	}

	slices.SortStableFunc(parts, func(a, b *part) int { return rank(a) - rank(b) })
	return parts, nil
}

func parsePart(name, text string) (*part, error) {
	p := &part{name: name, charts: map[string]string{}}
	for line := range strings.Lines(text) {
		var err error
		switch keyword, value, _ := strings.Cut(strings.TrimSpace(line), " "); keyword {
		case "@machine":
			p.machine = value
		case "@run":
			p.run = value
		case "@target":
			err = p.addTarget(value)
		case "@chart":
			err = p.addChart(value)
		default:
			p.body += line
		}

		if err != nil {
			return nil, fmt.Errorf("line %q: %w", line, err)
		}
	}

	p.body = regexp.MustCompile(`\n{3,}`).ReplaceAllString(strings.TrimSpace(p.body), "\n\n")
	if !strings.HasPrefix(p.body, "## ") {
		return nil, errors.New(`the result must start with a "## " heading`)
	}

	return p, nil
}

func (p *part) addTarget(text string) error {
	var t benchreport.Target
	if err := json.Unmarshal([]byte(text), &t); err != nil {
		return err
	}
	if t.Name == "" {
		return errors.New("a target needs a name")
	}
	if t.Min != nil && t.Max != nil {
		return errors.New("a target cannot have both min and max")
	}

	p.targets = append(p.targets, t)
	return nil
}

func (p *part) addChart(text string) (err error) {
	var c benchreport.Chart
	if err := json.Unmarshal([]byte(text), &c); err != nil {
		return err
	}

	path := chartDir + "/" + c.Name + ".svg"
	p.body += fmt.Sprintf("\n![%s](%s)\n\n", c.Title, path)
	p.charts[path], err = drawChart(c)
	return err
}

func (p *part) command() string { return "`make bench PARTS=" + p.name + "`" }

// link returns the part's name as a link to its section.
func (p *part) link() string {
	heading, _, _ := strings.Cut(strings.TrimPrefix(p.body, "## "), "\n")
	words := regexp.MustCompile(`[^\w -]`).ReplaceAllString(strings.ToLower(heading), "")
	return fmt.Sprintf("[%s](#%s)", p.name, strings.ReplaceAll(words, " ", "-"))
}

// machineName returns the number of cores and the processor's model, as in "2 cores of AMD EPYC".
func (p *part) machineName() string {
	processors, _, _ := strings.Cut(p.machine, ",")
	return strings.NewReplacer(" × ", " cores of ", "(R)", "", "(TM)", "", " Processor", "").Replace(processors)
}

// findRows returns the rows of all tables that have both columns. A row holds its cells by column.
func (p *part) findRows(first, second string) []map[string]string {
	var rows []map[string]string
	var header []string
	for line := range strings.Lines(p.body) {
		cells := strings.Split(strings.Trim(line, "| \n"), " | ")

		switch {
		case !strings.HasPrefix(line, "|"):
			header = nil
		case header == nil:
			header = cells
		case len(cells) != len(header): // the line below the header
		case slices.Contains(header, first) && slices.Contains(header, second):
			row := map[string]string{}
			for i, column := range header {
				row[column] = cells[i]
			}
			rows = append(rows, row)
		}
	}

	return rows
}

// findPart returns nil if the part has no result.
func findPart(parts []*part, name string) *part {
	for _, p := range parts {
		if p.name == name {
			return p
		}
	}

	return nil
}
