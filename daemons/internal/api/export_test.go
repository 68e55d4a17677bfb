package api

// Personas is a fake Keystone. The token "<token of NAME>" authenticates the persona NAME.
type Personas = personas

// RecordedPersonas returns the users of the recordings. projects overrides project IDs by name.
func RecordedPersonas(projects map[string]string) Personas { return recordedPersonas(projects) }
