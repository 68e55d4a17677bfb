// Package fleet answers an operator's questions about hosts, devices and capacity. It never writes.
//
// [Reader.Overview] reads only the database, with a constant number of queries. The methods of [Overview] derive
// capacity, device lists, problems and erases from that snapshot. [Reader.Host], [Reader.AddProgress] and
// [Reader.Explain] also ask Placement or agents. If one of those cannot be reached, the result holds the known facts
// and a [Gap] that names the missing ones.
//
// Strings in results come from agents and tenants. Callers must escape them.
package fleet
