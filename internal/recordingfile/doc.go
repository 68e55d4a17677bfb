// Package recordingfile extracts the JSON of a recorded host from a file in the forms in which people send it.
package recordingfile
