package shellword

import (
	"regexp"
	"strings"
)

var plainWord = regexp.MustCompile(`^[\w.:-][\w.:=-]*$`)

// Quote returns an argument in a form that is safe to paste into a shell.
func Quote(argument string) string {
	if plainWord.MatchString(argument) {
		return argument
	}
	return "'" + strings.ReplaceAll(argument, "'", `'\''`) + "'"
}
