// Package agentmain runs a complete cyborg-agent with custom drivers. [Run] provides cyborg.conf, logging, signals, the
// RPC endpoint, readiness, metrics, the sub-commands and the built-in drivers.
//
// Drivers implement the interfaces of package agent, which has far fewer dependencies. Import agentmain only from a
// main package; examples/gpu-cleanup-agent shows one.
package agentmain
