// Package explain shows why each PCI function of a host is or is not reported, as a table, as JSON or as an HTML
// diagram.
//
//	err := explain.Page(out, host)
//
// The package only formats a [Host] that the caller has filled in. The HTML page is a single file without scripts or
// external resources, so it can be attached to a bug report. Strings read from the host are escaped.
package explain
