package upgradelevels

// The highest RPC versions that this release supports.
const (
	ConductorVersion = "1.1"
	AgentVersion     = "1.1"
)

// Level describes one option of [upgrade_levels].
type Level struct {
	Option  string
	Allowed []string // lowest first
	Default string
}

// Conductor describes the version cap for calls to conductors.
func Conductor() Level {
	return Level{Option: "conductor", Allowed: []string{"1.0", ConductorVersion}, Default: ConductorVersion}
}

// Agent describes the version cap for calls to agents. With the default, 1.0, NVMe drives cannot be allocated, because
// agents cannot be asked to erase them.
func Agent() Level {
	return Level{Option: "agent", Allowed: []string{"1.0", AgentVersion}, Default: "1.0"}
}
