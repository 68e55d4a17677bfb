// Package arq models accelerator requests (ARQs): their state machine, device profiles, attach handles and REST
// representation. All functions are pure; the caller stores requests, calls agents and notifies Nova.
//
// Most callers need only [Request], [State.Next] for its life cycle, [ParseGroups] for a device profile, and
// [ParseHandleInfo] for the device that it was given.
//
// # Terms
//
// A [Request] asks for one unit of a device. It is created from a [Group] of a device profile and bound to an instance
// by assigning it an attach handle ([Handle]) of a deployable. [State.Next] defines its life cycle. A bind may need a
// host operation ([Step]), such as creating an mdev, programming an FPGA or reserving an NVMe drive. Until the
// operation has an [Outcome], the request is BindStarted and already owns its handle.
//
//	next, err := request.State.Next(arq.EventBind)
//	// err is a *BadStateError where the request may not be bound
//
// [Device.Settle] decides how to release the handle of a request that is unbound or deleted.
//
// # Evacuation
//
// Nova deletes the requests of a server before an evacuation that can still
// fail. [DecideErase] says when the drive of a deleted request may be erased, and
// [DecideAttach] whether the handles of an instance may be given to Nova.
//
// # attach_info
//
// [HandleInfo] parses the JSON of an attach handle and preserves its original bytes, key order, types and unknown keys.
// There are three metadata keys: managed (whether the hypervisor may rebind the host driver; default true), stateful
// (default false) and numa_node (unknown if absent or null). A value of the wrong type is an *[InfoError] and is never
// coerced, so a stored string "false" cannot change a device's mode.
//
// # Views
//
// [Request.View] returns the REST body for microversions 2.0 to 2.4. From 2.4, attach_handle_info includes the metadata
// keys with their JSON types and defaults. Earlier versions omit them and show every value as a string, as Cyborg 17
// does. [Handle.Hostdev] converts a PCI handle for a hypervisor driver, and [Handle.HostdevXML] returns the libvirt
// element for a PCI or MDEV handle.
//
// If the handle comes from the REST API, first call [github.com/go-cyborg/cyborg/client.Client.Negotiate]. Below 2.4, a card
// with managed: false gets the default, so libvirt would unbind a driver that must stay bound.
//
// All types are plain values; nothing here keeps state, logs or starts a
// goroutine. Texts and rules follow Cyborg 17.0.0 and the specification "Support
// VFIO variant driver managed mode".
package arq
