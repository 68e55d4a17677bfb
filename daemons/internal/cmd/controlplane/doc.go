// Package controlplane assembles the conductor, the REST API and the parts that operator commands use.
// cyborg-conductor, cyborg-api, cyborg-standalone, cyborg-manage and the tests all call [New], so none of them can omit a
// safety part such as the erase gate.
//
//	cloud, err := controlplane.Connect(cfg, controlplane.ConnectOptions{})
//	plane, err := controlplane.New(controlplane.Dependencies{Config: cfg, Store: db, OpenStack: cloud, Bus: bus, Conductor: true})
//	err = errors.Join(plane.Run(ctx), plane.Close(context.WithoutCancel(ctx)))
//
// The table in jobs.go lists every periodic job, and the one in hostfacts.go every host fact. The file agentcalls.go applies the erase gate.
package controlplane
