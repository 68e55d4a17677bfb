package config

import (
	"fmt"
	"io"
	"strings"
)

// Help writes the options of the command line, one or two lines each, for --help.
func (s *Schema) Help(w io.Writer) {
	HelpLine(w, "--"+flagConfigFile+" PATH", "configuration file; may be repeated, the last one wins")
	HelpLine(w, "--"+flagConfigDir+" DIR", "directory of *.conf files, read in the order of their names; may be repeated")
	for _, d := range s.options {
		names := d.flagNames()
		if len(names) == 0 {
			continue
		}
		for i, name := range names {
			names[i] = "--" + name
			if name == d.Short {
				names[i] = "-" + name
			}
		}
		value := " " + strings.ToUpper(d.Name)
		if d.Kind == Bool {
			value, names = "", append(names, "--no"+d.Flag)
		}
		help := d.Help
		if d.Inert {
			help = "no effect here: " + d.Instead
		}
		HelpLine(w, strings.Join(names, ", ")+value, help)
	}
}

// HelpLine writes one aligned help entry.
func HelpLine(w io.Writer, term, help string) {
	const column = 26
	if len(term) >= column {
		term += "\n" + strings.Repeat(" ", column+2)
	}
	fmt.Fprintf(w, "  %-*s%s\n", column, term, help)
}
