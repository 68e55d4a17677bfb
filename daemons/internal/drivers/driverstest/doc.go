// Package driverstest recreates the hosts on which Cyborg 17's drivers were recorded: sysfs tree, options and lspci
// names. [Recordings] lists them. The package's interop tests alternate the Python and Go drivers on these hosts.
package driverstest
