// Package textfile turns the bytes of a file that people write into text: configuration, policy.
//
//	text, err := textfile.Decode(content)
//	var wrong *textfile.EncodingError // names the encoding and the line
//
// The text is UTF-8. A byte-order mark, which editors on Windows put at the start of a file, is dropped, also where joined
// files have one at the start of a later line. Any other encoding is refused, because a guess would change passwords.
package textfile
