package api

// Personas stand in for Keystone: a token <token of NAME> is that of a persona.
type Personas = personas

// RecordedPersonas returns the users of the recordings. projects overrides project IDs by name.
func RecordedPersonas(projects map[string]string) Personas { return recordedPersonas(projects) }
