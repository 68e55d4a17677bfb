// Package textfile decodes hand-edited files such as configuration and policy files.
//
//	text, err := textfile.Decode(content)
//	var wrong *textfile.EncodingError // names the encoding and the line
//
// Files must be UTF-8. A byte-order mark is removed from the start of any line, since concatenated files can have
// several. Other encodings are rejected, because a wrong guess would corrupt passwords.
package textfile
