// Recorded data for tests. This file keeps the folder out of the module that importers download.
module github.com/go-cyborg/cyborg/daemons/internal/test/compat/testdata/releases
