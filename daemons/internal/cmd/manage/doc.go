// Package manage implements cyborg-manage, the operator's tool. It reads cyborg.conf and works directly on the database,
// Placement and Nova, so it needs neither a running conductor nor a user's token.
//
// # Files
//
// A command's file is named after it, such as device_retire.go. The files that commands share begin with their subject:
//
//   - commands: the command trees of cyborg-manage and cyborg-conductor.
//   - session: connections to the database, Placement and agents.
//   - resolve: the devices, servers and projects that arguments name.
//   - change: the flags, dry run and audit entry of a command that changes something.
//   - output: the layout of text.
package manage
