// Command remotable demonstrates objects with remotable methods. Such a method can run either locally, against a store,
// or in another service. Remote calls work over any rpc transport; this example uses the in-process transport.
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
