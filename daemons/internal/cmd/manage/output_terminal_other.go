//go:build !unix

package manage

import "io"

// measureTerminal returns 0, which means that the width is unknown.
func measureTerminal(io.Writer) int { return 0 }
