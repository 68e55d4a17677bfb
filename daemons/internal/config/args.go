package config

import (
	"maps"
	"slices"
	"strings"
)

// Flags that every daemon accepts in addition to its option flags.
const (
	flagConfigFile = "config-file"
	flagConfigDir  = "config-dir"
)

// commandLine is a parsed command line.
type commandLine struct {
	places          []configPath
	hasFile, hasDir bool
	values          map[Name][]string
	rest            []string
}

// parseArgs parses the command line. Flags may appear before and after positional arguments, and `--` ends them.
// `--name value` equals `--name=value`; `--debug` and `--nodebug` set a Bool. As in argparse, a long flag may be
// shortened to any unique prefix.
func parseArgs(schema *Schema, args []string) (commandLine, error) {
	line := commandLine{values: map[Name][]string{}}
	flags := schema.flags()
	for i := 0; i < len(args); i++ {
		arg := args[i]
		if arg == "--" {
			line.rest = append(line.rest, args[i+1:]...)
			break
		}
		if !strings.HasPrefix(arg, "-") || arg == "-" {
			line.rest = append(line.rest, arg)
			continue
		}
		name, value, joined := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		f, reason := flags.find(name, strings.HasPrefix(arg, "--"))
		switch {
		case reason != "":
			return line, &ArgumentError{Argument: arg, Reason: reason}
		case f.constant != "" && joined:
			return line, &ArgumentError{Argument: arg, Reason: "takes no value"}
		case f.constant != "":
			value = f.constant
		case !joined && i+1 == len(args):
			return line, &ArgumentError{Argument: arg, Reason: "needs a value"}
		case !joined:
			i++
			value = args[i]
		}
		line.set(f, value)
	}
	return line, nil
}

func (l *commandLine) set(f flagTarget, value string) {
	switch f.places {
	case flagConfigFile:
		l.hasFile = true
		l.places = append(l.places, configPath{path: value, flag: f.places})
	case flagConfigDir:
		l.hasDir = true
		l.places = append(l.places, configPath{path: value, flag: f.places})
	default:
		l.values[f.name] = append(l.values[f.name], value)
	}
}

// flagTarget describes the effect of a flag: it sets an option or adds a configuration path. constant is the implied
// value of a flag that takes no argument.
type flagTarget struct {
	name     Name
	places   string
	constant string
}

// flags maps flag names, spelled with '-', to their targets.
type flags map[string]flagTarget

// find looks up a flag by name or unique prefix. On failure, reason is not empty.
func (fs flags) find(name string, long bool) (f flagTarget, reason string) {
	name = strings.ReplaceAll(name, "_", "-")
	if f, known := fs[name]; known {
		return f, ""
	}
	var begin []string
	found := map[flagTarget]bool{}
	for _, n := range slices.Sorted(maps.Keys(fs)) {
		if long && name != "" && strings.HasPrefix(n, name) {
			begin, f = append(begin, "--"+n), fs[n]
			found[f] = true
		}
	}
	switch len(found) {
	case 0:
		return f, "not known to this program"
	case 1:
		return f, ""
	}
	return f, "could be " + strings.Join(begin, ", ")
}

func (s *Schema) flags() flags {
	out := flags{flagConfigFile: {places: flagConfigFile}, flagConfigDir: {places: flagConfigDir}}
	for _, d := range s.options {
		for i, name := range d.flagNames() {
			f := flagTarget{name: d.name}
			if d.Kind == Bool {
				f.constant = "true"
				if len(name) > 1 {
					out["no"+name] = flagTarget{name: d.name, constant: "false"}
				}
			}
			if _, taken := out[name]; i == 0 || !taken {
				out[name] = f
			}
		}
	}
	return out
}

// flagNames returns an option's main, deprecated and short flag names.
func (d declared) flagNames() []string {
	if d.Flag == "" {
		return nil
	}
	out := []string{d.Flag}
	for _, n := range d.former {
		if n.Group == d.name.Group {
			out = append(out, strings.ReplaceAll(n.Option, "_", "-"))
		}
	}
	if d.Short != "" {
		out = append(out, d.Short)
	}
	return out
}
