package conductor_test

import _ "embed"

//go:embed testdata/interop/indirection.py
var indirectionScript string

//go:embed testdata/interop/cyborg17.py
var cyborg17Script string

// outcomes are what the scenarios of a script came to.
type outcomes map[string]any
