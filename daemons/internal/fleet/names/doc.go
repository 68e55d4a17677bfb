// Package names translates between the IDs of servers and projects and their names in Nova and Keystone.
//
// Tenants choose these names. A name is therefore neither unique nor safe to print: [Known] formats it for a terminal, and
// a command that Cyborg recommends always has the ID.
package names
