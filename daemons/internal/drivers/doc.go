// Package drivers creates the built-in drivers listed in [agent] enabled_drivers; see [OptionsOf] and [Load]. Custom
// drivers are added through [Host].
package drivers
