package conductor

import "github.com/go-cyborg/cyborg/daemons/internal/service"

// usages say how the sub-commands are called.
func usages() []service.Term {
	return []service.Term{
		{Text: commandPlan + " --hostname HOST [--report FILE] [--json]", Help: "show what the next report of a host would change"},
		{Text: commandForget + " HOST [--orphans]", Help: "remove what is stored of a host that is gone for good"},
		{Text: commandSteps + " [--json]", Help: "list what runs on hosts"},
		{Text: commandRelease + " HANDLE [--force]", Help: "settle a step that nobody knows the end of; " + forceHelp},
		{Text: commandNVMe + " [--json]", Help: "list the NVMe drives, their states and what has them"},
		{Text: commandNVMe + " " + wordRetry + " DEVICE", Help: "have a drive erased again whose erase failed"},
		{Text: commandNVMe + " " + wordForce + " DEVICE --force", Help: "declare a drive clean whose erase failed; " + unerasedHelp},
	}
}
