// Package fleet answers an operator's questions about hosts, devices and capacity. It never writes.
//
// [Reader.Overview] reads only the database, with a constant number of queries. The methods of [Overview] derive
// capacity, device lists, problems and erases from that snapshot. [Reader.Host], [Reader.AddProgress] and
// [Reader.Explain] also ask Placement or agents. If one of those cannot be reached, the result holds the known facts
// and a [Gap] that names the missing ones.
//
// Strings in results come from agents and tenants. Callers must escape them.
//
// # Files
//
// A file's name begins with its subject:
//
//   - overview: the snapshot of all hosts and devices, and its queries.
//   - host, card, server: the details of one host, card or server.
//   - explain: which hosts can satisfy a device profile.
//   - problem: the kinds of problem and their detection.
//   - remedy: the advice and commands that resolve a problem.
package fleet
