// Package drivers creates the built-in drivers listed in [agent] enabled_drivers; see [OptionsOf] and [Load]. Custom
// drivers need no entry here, because they are passed directly to agent.New.
package drivers
