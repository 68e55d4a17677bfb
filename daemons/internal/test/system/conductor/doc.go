// Package conductor tests the conductor's reports, binds, host operations and recovery from crashes. The tests send the RPC calls
// of the agent and the API themselves.
package conductor
