package hardware

// RefusalError is a reason not to start an agent that depends on which function has which address. A renumbering can cause
// it, so the agent sends its [Census] before it ends.
type RefusalError struct{ Err error }

func (e *RefusalError) Error() string { return e.Err.Error() }

// Unwrap returns the underlying error.
func (e *RefusalError) Unwrap() error { return e.Err }
