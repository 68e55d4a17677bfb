// Package status implements cyborg-status, which checks a deployment before its services are restarted on new code.
//
//	cyborg-status [--config-file PATH] [--config-dir DIR] upgrade check [--json] [--sysfs DIR]
//
// The first two checks, the output formats and the exit codes match Python Cyborg. The exit code is 0 if every check
// succeeds, 1 after a warning or if the configuration cannot be read, 2 after a failure, and 255 if the program
// itself fails. The other checks cover the 2027.1 release and a rollback to 17.0.0.
//
// Some checks cannot run on every host, for example because they need a compute host's PCI tree. Such a check succeeds,
// and its details begin with SKIPPED. If the database contains devices that need cleanup, the program asks the conductors
// over RPC whether they support it.
//
// The checks are read-only.
package status
