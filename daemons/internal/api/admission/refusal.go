package admission

// Reason says why a request was refused or a connection was closed. It is used as a metric label.
type Reason string

// The reasons.
const (
	BudgetFull        Reason = "budget"             // the request does not fit in the budget
	ShareUsed         Reason = "project_share"      // the owner has used up its share
	TokenValidation   Reason = "token_validation"   // too many requests wait for Keystone
	UnboundLimit      Reason = "unbound_arqs"       // the project has too many unbound ARQs
	UnfinishedHeaders Reason = "unfinished_headers" // a connection was closed before its request was admitted
	IdleConnection    Reason = "idle_connection"    // a connection was closed between requests
	ConnectionLimit   Reason = "max_connections"    // a new connection was closed
)

// Reasons returns all reasons.
func Reasons() []Reason {
	return []Reason{BudgetFull, ShareUsed, TokenValidation, UnboundLimit, UnfinishedHeaders, IdleConnection, ConnectionLimit}
}

// OverloadError reports that a request was refused before it had any effect, and may be sent again later.
type OverloadError struct{ Reason Reason }

func (e *OverloadError) Error() string {
	switch e.Reason {
	case ShareUsed:
		return "the project has too many requests in progress"
	case TokenValidation:
		return "too many tokens are waiting for validation"
	default:
		return "too many requests are in progress"
	}
}

// CountRefusal adds one to the result of [Budget.Refusals].
func (b *Budget) CountRefusal(r Reason) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refusals[r]++
}

// Refusals returns the number of refusals counted for a reason.
func (b *Budget) Refusals(r Reason) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.refusals[r]
}
