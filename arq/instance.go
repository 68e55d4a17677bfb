package arq

// Presence is the result of looking an instance up in Nova.
type Presence int

// The values of [Presence]. The zero value is the most restrictive.
const (
	NovaUnreachable Presence = iota // Nova or the server's cell did not answer
	NovaUnreadable                  // there are no credentials that may read servers
	ServerUnknown                   // the consumer is not a Nova server, or its record has been archived
	ServerDeleted                   // Nova lists the server as deleted
	ServerExists
)

// Instance is Nova's view of the consumer of a request.
type Instance struct {
	Presence Presence
	Host     string // compute node of an existing server; empty if it is on no host
	Task     string // running operation of an existing server; empty if there is none
	Status   string // of an existing server, as the compute API spells it
	// IsPoweredOn is set if Nova last saw the guest of an existing server running or paused. Nova never updates that for a
	// server without a host.
	IsPoweredOn bool
}

// The values of [Instance.Status] that decisions depend on.
const (
	statusBuild     = "BUILD"
	statusError     = "ERROR"
	statusOffloaded = "SHELVED_OFFLOADED"
	statusUnknown   = "UNKNOWN"
)
