// Package conductortest has what the conductor's replays of recordings share with its system tests: a conductor in real time,
// scripted agents, arguments of RPC calls, and dumps of the database and Placement.
package conductortest
