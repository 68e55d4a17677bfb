package cyborg

import "github.com/go-cyborg/cyborg/ovo"

// DriverDevice is a device and its deployables as a driver reports them. It is sent in report_data and is not stored
// directly.
//
// Version 1.1 added the type AICHIP, 1.2 added MDEV and PCI, and 1.3 added NVME. Version 1.4 added the field
// device_state. Unlike the Python class, this class declares the versions of its nested objects, so it can be converted
// without a manifest.
type DriverDevice struct {
	Object
	Vendor          ovo.Field[string]               `ovo:"vendor"`
	Model           ovo.Field[string]               `ovo:"model"`
	Type            ovo.Field[DeviceType]           `ovo:"type,Enum,plain"`
	StdBoardInfo    ovo.Null[string]                `ovo:"std_board_info"`
	VendorBoardInfo ovo.Null[string]                `ovo:"vendor_board_info"`
	ControlpathID   ovo.Field[*DriverControlPathID] `ovo:"controlpath_id"`
	DeployableList  ovo.Field[[]*DriverDeployable]  `ovo:"deployable_list,default=[]"`
	Stub            ovo.Field[bool]                 `ovo:"stub,default=False"` // if true, the stored device is left unchanged
	DeviceState     ovo.Null[DeviceState]           `ovo:"device_state"`
}

func driverDeviceClass() *ovo.Class {
	return ovo.NewClass[DriverDevice]("DriverDevice", ovo.History{
		ovo.V("1.0", ovo.Part("controlpath_id", "1.0"), ovo.Part("deployable_list", "1.0")),
		ovo.V("1.1", ovo.AddsValue("type", AICHIP)),
		ovo.V("1.2", ovo.AddsValue("type", MDEV, PCI)),
		ovo.V("1.3", ovo.AddsValue("type", NVME)),
		ovo.V("1.4", ovo.Adds("device_state")),
	})
}
