// Package evacuation protects an instance whose evacuation has failed.
//
// Nova deletes the ARQs of a server before it binds new ones on the target host. If the evacuation then fails, the
// server stays on the source host, with no ARQs or with ARQs for the target's devices. [Gate] prevents the erase of the
// server's drives, [Guard] prevents Nova from attaching the target's PCI addresses on the source, and [Restorer] binds
// the server to its former devices again.
//
// This package collects evidence from the database, Nova and Placement. Package arq makes the decisions.
package evacuation
