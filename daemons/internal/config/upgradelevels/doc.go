// Package upgradelevels defines the allowed values and defaults of the RPC version caps in [upgrade_levels]. The option
// table and the RPC clients both use it.
package upgradelevels
