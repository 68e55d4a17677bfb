// Package explain says of every PCI function of a host what becomes of it and why: as a table, as JSON and as a page that
// draws the host.
//
//	err := explain.Page(out, host)
//
// It decides nothing: a [Host] is filled by whoever asked the drivers. The page is one file without scripts and without
// addresses to load, so that it can be put into a bug report. What the host says of itself stays text there.
package explain
