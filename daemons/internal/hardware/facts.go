package hardware

// The kinds of host fact that are private to the services. Package ovo/cyborg exports the others. The table in
// cmd/controlplane/hostfacts.go says what each kind means, and who answers it.
const (
	FactCensus       = "census"
	FactCheckIn      = "check_in"
	FactCleanupCause = "cleanup_cause"
	FactCleanupWait  = "cleanup_wait"
	FactMachine      = "machine"
	FactSets         = "sets"
)
