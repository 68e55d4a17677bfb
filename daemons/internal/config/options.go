package config

import "slices"

// Facts holds the host-specific values used in option defaults.
type Facts struct {
	// Hostname is the default RPC server name. FQDN is the default resource provider name.
	Hostname, FQDN string
	// Program is the daemon's name: cyborg-agent, cyborg-conductor, ….
	Program string
}

// Options returns all option declarations: those of Cyborg 17.0.0 and its libraries, plus the Go daemons' own
// ([Option.Ours]). All daemons use the same table because they share one file.
func Options(f Facts) []Option {
	return slices.Concat(
		defaultOptions(f),
		agentOptions(f),
		apiOptions(),
		conductorOptions(),
		databaseOptions(),
		gpuOptions(),
		authTokenOptions(),
		nicOptions(),
		adapterOptions("nova", "compute"),
		nvmeOptions(),
		rabbitOptions(f),
		notificationOptions(),
		policyOptions(),
		middlewareOptions(),
		corsOptions(),
		pciOptions(),
		mdevOptions(),
		adapterOptions("placement", "placement"),
		inert(serviceUserOptions()),
		upgradeLevelOptions(),
		operationsOptions(),
		glanceOptions(),
		inertOptions(),
		foreignOptions(),
	)
}

// markCritical sets [Option.Decides] on all options.
func markCritical(options []Option) []Option {
	for i := range options {
		options[i].Decides = true
	}
	return options
}

// inert sets [Option.Inert] on all options.
func inert(options []Option) []Option {
	for i := range options {
		options[i].Inert = true
	}
	return options
}

// group puts the options into a group.
func group(name string, options []Option) []Option {
	for i := range options {
		options[i].Group = name
	}
	return options
}
