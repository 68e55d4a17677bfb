// Package cleanupcmd adds cleanup by command to the generic PCI driver: it checks and runs the programs that rules name with
// the key cleanup_command. The agent decides when a device is cleaned, as it does for every [agent.Cleaner].
package cleanupcmd
