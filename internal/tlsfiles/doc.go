// Package tlsfiles builds the TLS configuration of outgoing connections from files that can be replaced at any time.
//
// A client calls [Source.Load] for each new connection, which reads the files again. If a file is missing, invalid or
// half written, or if the certificate does not match the key, the last good content stays in use and a warning is
// logged. A file that ends exactly between two certificates cannot be told from a complete one.
package tlsfiles
