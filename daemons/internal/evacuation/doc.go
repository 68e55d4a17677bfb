// Package evacuation protects an instance whose evacuation has failed.
//
// Nova deletes the ARQs of a server before it binds new ones on the target. If the evacuation then fails, the server
// stays on the source, with no ARQs or with those of the target. [Gate] keeps its drives from being erased, [Guard]
// keeps the target's addresses from Nova, and [Restorer] binds the server to its former devices again.
//
// This package collects evidence from the database, Nova and Placement. Package arq makes the decisions.
package evacuation
