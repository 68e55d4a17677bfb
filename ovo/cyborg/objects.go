package cyborg

import "github.com/go-cyborg/cyborg/ovo"

// Objects holds all remotable methods. Create it with [Local] or [Remote]; tests can replace individual functions with
// fakes.
type Objects struct {
	DeviceList        DeviceLists
	ControlpathIDList ControlpathIDLists
	DeployableList    DeployableLists
	AttachHandle      AttachHandles
	AttachHandleList  AttachHandleLists
	DeviceCleanup     DeviceCleanups
	DriveRecord       DriveRecords
	HostFact          HostFacts
}

// Local returns methods that run against db, as in the conductor. They are safe for concurrent use if db is. The
// [DeviceCleanups] methods fail unless db implements [CleanupKeeper].
func Local(db Store) Objects {
	return Objects{
		DeviceList:        localDeviceLists(db),
		ControlpathIDList: localControlpathIDLists(db),
		DeployableList:    localDeployableLists(db),
		AttachHandle:      localAttachHandles(db),
		AttachHandleList:  localAttachHandleLists(db),
		DeviceCleanup:     localDeviceCleanups(db),
		DriveRecord:       localDriveRecords(db),
		HostFact:          localHostFacts(db),
	}
}

// Remote returns methods that call through via, as in an agent. Remote itself sends nothing. The methods return via's
// errors, such as version cap errors, remote failures and timeouts.
func Remote(r *ovo.Registry, via ovo.Indirection) (Objects, error) {
	var o Objects
	err := r.Bind(via, &o.DeviceList, &o.ControlpathIDList, &o.DeployableList, &o.AttachHandle, &o.AttachHandleList, &o.DeviceCleanup,
		&o.DriveRecord, &o.HostFact)
	return o, err
}

// Dispatcher returns a dispatcher that serves the methods of o to remote callers. more holds the method sets of any
// additional classes in r.
func (o Objects) Dispatcher(r *ovo.Registry, more ...any) (*ovo.Dispatcher, error) {
	own := []any{o.DeviceList, o.ControlpathIDList, o.DeployableList, o.AttachHandle, o.AttachHandleList, o.DeviceCleanup, o.DriveRecord, o.HostFact}
	return r.Dispatcher(append(own, more...)...)
}
