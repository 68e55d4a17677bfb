// Command remotable shows objects with remotable methods: the same methods run locally, against a store, and in
// another service, over any transport of package rpc (here the one within the process).
//
// device_list.go is the smallest complete case: a list object with one class method. device.go adds an instance method
// that changes a field and returns a value. serve.go connects the service and its caller. The program makes the same
// calls locally and remotely:
//
//	go run ./examples/remotable
//
// A caller cannot tell where a method runs. It holds a struct of functions that are either local implementations
// ([localMethods]) or RPC stubs ([ovo.Registry.Bind]).
package main
