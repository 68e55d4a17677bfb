package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
)

// synopsis returns the command's path and arguments without the program's name.
func (n *node) synopsis() string {
	_, arguments, _ := strings.Cut(n.Use, " ")
	return strings.TrimSpace(strings.Join(n.path, " ") + " " + arguments)
}

// runnableCommands returns the sub-commands at or below parent that can be run.
func (t *tree) runnableCommands(parent *node) []*node {
	var found []*node
	for _, n := range t.nodes[1:] {
		isListed := !n.IsHidden || n == parent
		if n.Run != nil && isListed && hasPrefix(n.path, parent.path) {
			found = append(found, n)
		}
	}
	return found
}

// addUsage appends the valid spellings of a command to an error.
func (t *tree) addUsage(n *node, err error) error {
	var lines []string
	for _, command := range t.runnableCommands(n) {
		lines = append(lines, t.Source.Program+" "+command.synopsis())
	}
	return fmt.Errorf("%w\nusage: %s\nRun '%s --help' for details", err, strings.Join(lines, "\n       "), n.cobra.CommandPath())
}

func (t *tree) writeHelp(n *node) {
	w := t.Stdout
	usage := strings.TrimSpace(t.Source.Program + " [OPTION]... " + n.synopsis())
	hasCommands := slices.ContainsFunc(n.Commands, func(c Command) bool { return !c.IsHidden })
	if n.Run == nil {
		usage += " COMMAND"
	} else if hasCommands {
		usage += " [COMMAND]"
	}
	fmt.Fprintf(w, "usage: %s\n\n%s.\n", usage, n.Short)
	if n.Long != "" {
		fmt.Fprintf(w, "\n%s\n", n.Long)
	}
	if hasCommands {
		fmt.Fprint(w, "\nCommands:\n")
		for _, command := range t.runnableCommands(n) {
			config.HelpLine(w, command.synopsis(), command.Short)
		}
	}
	if len(n.path) == 0 {
		config.HelpLine(w, "completion SHELL", "Print a completion script for bash, zsh, fish or powershell")
	}
	example := n.Example
	if commands := t.runnableCommands(n); n.Run == nil && len(commands) > 0 {
		example = commands[0].Example
	}
	if example != "" {
		fmt.Fprintf(w, "\nExample:\n  %s\n", example)
	}
	fmt.Fprint(w, "\nOptions:\n")
	config.HelpLine(w, "-h, --help", "print this help")
	config.HelpLine(w, "--version", "print the version")
	n.schema.Help(w)
}
