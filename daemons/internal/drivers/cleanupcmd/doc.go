// Package cleanupcmd adds cleanup by command to the generic PCI driver: it checks and runs the programs that rules name with
// the key cleanup_command. The agent decides when a device is cleaned, as it does for every [agent.Cleaner].
//
// # Processes
//
// The command joins the process group of a guard: a shell that waits on a pipe from the agent, and kills the group when the
// pipe closes. That covers SIGKILL without systemd. A child that leaves the group ends only with the unit (KillMode=mixed)
// or the container. A try ends only when /proc shows no live member of the group. One that survives SIGKILL for 30 seconds
// fails the cleanup, which is not retried before the next boot. If the agent stops before the conductor has that result, the
// next agent reports the failure without running the command. An agent that is killed cannot record a survivor.
package cleanupcmd
