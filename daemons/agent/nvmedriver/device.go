package nvmedriver

import (
	"cmp"
	"encoding/json"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/agent/internal/ledger"
	"github.com/go-cyborg/cyborg/nvme/pool"
	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

// boardInfo is the vendor_board_info of a drive.
type boardInfo struct {
	// Serial must stay the first field: the database finds a drive on other hosts by an index of the start of this JSON.
	Serial   string `json:"serial"`
	Firmware string `json:"firmware"`
	// Withdrawn is stored in the device row, so that it survives even if the conductor does not support drive records.
	Withdrawn bool `json:"withdrawn,omitempty"`
	// Distinct tells the conductor that drives of other hosts with this serial number are different drives.
	Distinct bool `json:"distinct,omitempty"`
}

// ledgerEntries converts the conductor's PCI devices into ledger entries.
func ledgerEntries(have reconcile.Inventory, archived []cyborg.StoredDrive) map[pci.Address]pool.Entry {
	entries := make(map[pci.Address]pool.Entry, len(have.Devices))
	for _, device := range have.Devices {
		info, err := arq.ParseHandleInfo(device.ControlPath.Info)
		if err != nil {
			continue
		}
		if address, err := info.Address(); err == nil {
			entries[address] = ledgerEntry(&device, archived)
		}
	}

	return entries
}

func ledgerEntry(device *reconcile.Device, archived []cyborg.StoredDrive) pool.Entry {
	var board boardInfo
	if device.VendorBoardInfo != nil {
		_ = json.Unmarshal([]byte(*device.VendorBoardInfo), &board) // other drivers store other formats
	}

	entry := ledger.NewEntry(device, archived)
	entry.Drive = Drive{Serial: board.Serial, Model: device.Model, Firmware: board.Firmware}
	entry.Withdrawn = board.Withdrawn
	entry.ManagedBy = otherDriver(device)
	return entry
}

// otherDriver names the driver that reported a device, or returns "" if this driver did.
func otherDriver(device *reconcile.Device) string {
	isOwn := device.Type == arq.DeviceTypeNVMe
	for _, deployable := range device.Deployables {
		if deployable.DriverName == nil {
			isOwn = false
		} else if *deployable.DriverName != Name {
			return "the driver " + *deployable.DriverName
		}
	}

	if isOwn {
		return ""
	}

	return "another driver"
}

// reportedDevice converts a drive into the object that the agent reports.
func reportedDevice(cfg Config, c pool.Candidate) *cyborg.DriverDevice {
	board, _ := json.Marshal(boardInfo{c.Drive.Serial, c.Drive.Firmware, c.Withdrawn, c.IsDistinct}) // cannot fail
	function := c.Decision.Device
	report := pci.NewReport(cfg.Host, c.Decision)

	var attributes []*cyborg.DriverAttribute
	for _, a := range cfg.attributes(c) {
		attributes = append(attributes, &cyborg.DriverAttribute{Key: ovo.Of(a.Key), Value: ovo.Of(a.Value)})
	}

	return &cyborg.DriverDevice{
		Vendor:          ovo.Of(report.Vendor),
		Model:           ovo.Of(cmp.Or(c.Drive.Model, report.Model)),
		Type:            ovo.Of(cyborg.NVME),
		StdBoardInfo:    ovo.NullOf(report.StdBoardInfo),
		VendorBoardInfo: ovo.NullOf(string(board)),
		ControlpathID:   ovo.Of(&cyborg.DriverControlPathID{CpidType: ovo.Of(pci.HandleType), CpidInfo: ovo.Of(report.CPIDInfo)}),
		DeployableList: ovo.Of([]*cyborg.DriverDeployable{{
			Name:            ovo.Of(report.DeployableName),
			NumAccelerators: ovo.Of[int64](1),
			DriverName:      ovo.NullOf(Name),
			AttributeList:   ovo.NullOf(attributes),
			AttachHandleList: ovo.NullOf([]*cyborg.DriverAttachHandle{{
				AttachType: ovo.Of(pci.HandleType),
				AttachInfo: ovo.Of(arq.Describe(report.AttachInfo, true, function.NUMANode)),
			}}),
		}}),
	}
}
