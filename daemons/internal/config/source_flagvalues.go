package config

// ParseArgs parses a command line without reading any file. It returns the positional arguments and the values of each
// flag that was given, keyed by [Option].Flag. The error is an *[ArgumentError].
func (s *Schema) ParseArgs(args []string) (positional []string, values map[string][]string, err error) {
	line, err := parseArgs(s, args)
	values = make(map[string][]string, len(line.values))
	for name, given := range line.values {
		values[s.options[s.index[name]].Flag] = given
	}
	return line.rest, values, err
}
