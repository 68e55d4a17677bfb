//go:build integration

package conductors_test

import _ "embed"

//go:embed testdata/interop/indirection.py
var indirectionScript string

//go:embed testdata/interop/cyborg17.py
var cyborg17Script string

// outcomes holds the result of each scenario in a Python script.
type outcomes map[string]any
