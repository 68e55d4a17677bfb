package nvmedriver

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

// view is a drive that the rules select, as the host, its folder and the conductor know it.
type view struct {
	decision pci.Decision
	policy   nvme.Policy
	now      Drive             // zero while another driver than nvme has it
	kept     kept              // zero for one that was never seen
	row      *reconcile.Device // nil for one that is not stored
	at       time.Time         // when this was found
	fresh    bool              // the row was read just now
	moved    string            // the address at which a guest got it, when that is another one
	users    []string          // of the host, while no guest has it
	used     time.Time         // when it had some last
	spoiled  bool              // that came after all that spoke for the drive
	stale    bool              // it is stored as free, and was used on the host, or elsewhere, since it was clean
	silent   time.Duration     // how long its controller has not answered
}

// board is the vendor_board_info of a drive.
type board struct {
	Serial   string `json:"serial"`
	Firmware string `json:"firmware"`
}

// ours reports whether this driver has stored a device.
func ours(row *reconcile.Device) bool {
	if row.Type != arq.DeviceTypeNVMe {
		return false
	}
	for _, p := range row.Deployables {
		if p.DriverName == nil || *p.DriverName != Name {
			return false
		}
	}
	return true
}

// boardOf is what a stored device says of its drive.
func boardOf(row *reconcile.Device) (b board) {
	if row != nil && row.VendorBoardInfo != nil {
		_ = json.Unmarshal([]byte(*row.VendorBoardInfo), &b) // another text says nothing
	}
	return b
}

// view brings together what is known of a selected drive.
func (d *Driver) view(decision pci.Decision, stored map[pci.Address]reconcile.Device, fresh bool) view {
	address := decision.Device.Address
	v := view{decision: decision, policy: d.rules.policyOf(decision), at: time.Now(), fresh: fresh}
	if row, ok := stored[address]; ok {
		v.row = &row
	}
	v.now = d.identity(decision.Device)
	if v.now.Serial != "" {
		v.moved = d.moved(address, v.now.Serial, stored)
	}
	v.silent = d.silence(address, v.now.Serial == "" && !v.held())
	v.users = d.hostUsers(&v)
	serial := cmp.Or(v.now.Serial, boardOf(v.row).Serial)
	if serial == "" { // nobody can say which drive it is
		return v
	}
	idle := fresh && d.works() && !d.busy(serial) // first: a job changes what is kept
	var err error
	if v.kept, err = d.memory.load(serial, address.String()); err != nil {
		d.log.Warn("what was known of a drive is lost, and found out again", "address", address.String(), "error", err)
	}
	if idle {
		d.replugged(&v.kept, decision.Device)
	}
	if v.row != nil && ours(v.row) && boardOf(v.row).Serial == serial {
		if v.kept.Serial == "" {
			v.kept = kept{Address: address.String(), Drive: driveOf(v.row), Policy: v.policy, Timeout: d.cfg.Timeout}
		}
		v.kept.Seen = cmp.Or(v.kept.Seen, seenStored)
	}
	v.used = d.used(serial, address.String())
	d.trust(&v)
	away := d.knownAway(&v.kept)
	v.stale = v.free() && (v.used.After(v.kept.Clean) || away.After(v.kept.Clean))
	v.spoiled = v.kept.spoils(v.used)
	if (v.spoiled || v.kept.spoils(away)) && !v.held() {
		v.kept.Seen, v.kept.Waits = "", ""
	}
	return v
}

// trust follows an operator who has declared a drive clean whose erase had failed: it is as it shall be. A guest may have got it
// before anybody looked: then it shall be as that erase has left it.
func (d *Driver) trust(v *view) {
	k := &v.kept
	taken := v.state() == nvme.Allocated
	if !k.Failed || !v.free() && !taken || !v.fresh || !d.works() || v.other() || d.knownAway(k).After(k.Clean) {
		return
	}
	is := v.now.Firmware
	if taken {
		is = k.Firmware
	}
	k.Failed, k.Updated = false, ""
	if k.Baseline != nil { // the namespaces come back with its next erase
		k.Baseline.Firmware, k.Baseline.Next = is, ""
	}
	k.Since = latest(time.Now().UTC(), v.used)
	k.Clean = k.Since
	d.mu.Lock()
	d.asked[v.decision.Device.Address] = k.Serial
	d.mu.Unlock()
	d.remember(k)
}

// driveOf is what a stored device says of its drive.
func driveOf(row *reconcile.Device) Drive {
	b := boardOf(row)
	return Drive{Serial: b.Serial, Model: row.Model, Firmware: b.Firmware}
}

// serial is that of the drive, as far as anybody knows it.
func (v *view) serial() string { return cmp.Or(v.now.Serial, v.kept.Serial) }

// other reports whether another drive is at the address than the stored one.
func (v *view) other() bool {
	stored := boardOf(v.row).Serial
	return stored != "" && v.now.Serial != "" && stored != v.now.Serial
}

// state is the one that is stored, "" for none.
func (v *view) state() nvme.State {
	if v.row == nil {
		return ""
	}
	return nvme.State(v.row.State)
}

// free reports whether the next guest may get the stored device.
func (v *view) free() bool { return v.state() == nvme.Available && !v.held() }

// held reports whether a guest has the stored device, or it waits for its erase.
func (v *view) held() bool { return v.row != nil && v.row.Held() }

// unknown reports whether the drive has to be looked at before anything can be said of it.
func (v *view) unknown() bool {
	return (v.row == nil || ours(v.row)) && !v.held() && v.moved == "" && (v.kept.Seen == "" || v.kept.Policy != v.policy)
}

// replan reports whether it has to be found out again that a free drive can be erased: the options have changed, or it could
// not.
func (v *view) replan(timeout time.Duration) bool {
	changed := v.kept.Baseline == nil || v.kept.Policy != v.policy || v.kept.Timeout != timeout || v.kept.Refused != ""
	return v.kept.Seen != "" && changed && v.now.Serial != "" && v.decision.Device.Driver == "nvme" && (v.row == nil || ours(v.row)) && !v.held()
}

// obstacle says why a drive is not reported, "" for nothing.
func (v *view) obstacle() string {
	switch {
	case v.moved != "":
		return fmt.Sprintf("a guest got it at its former address, %s, and its data is kept: put the cards back, or delete the guest's request and "+
			"run cyborg-agent nvme adopt for this address", v.moved)
	case v.row != nil && !ours(v.row):
		owner := "another driver"
		for _, p := range v.row.Deployables {
			if p.DriverName != nil {
				owner = "the driver " + *p.DriverName
			}
		}
		if v.held() {
			return fmt.Sprintf("a guest has it through %s, which has stored it: it is left alone", owner)
		}
		return fmt.Sprintf("%s has stored it: it is taken once that does not report it any more", owner)
	case v.other():
		return fmt.Sprintf("another drive is at the address: %s, where %s is stored; a guest that is given the address gets the other one",
			v.now.Serial, boardOf(v.row).Serial)
	case v.held():
		return ""
	case len(v.users) > 0:
		return usedByHost(v.users)
	case v.kept.Refused != "" && v.kept.Policy == v.policy:
		return "it could not be erased after a guest: " + v.kept.Refused
	case v.kept.Seen == "":
		return cmp.Or(v.kept.Waits, neverSeen)
	case v.stale:
		return "it was used since it was clean: it is stored anew, and erased first"
	case v.silent > mute && v.decision.Device.Driver == "nvme":
		return "its controller does not answer"
	case v.silent > mute:
		return "nobody can say which drive it is: bind it to the driver nvme"
	}
	return ""
}

func usedByHost(users []string) string { return "the host uses it: " + strings.Join(users, ", ") }

// mute is how long a controller may not answer: it does not while it is reset, or gets another driver.
const mute = 90 * time.Second

// neverSeen is why a drive waits for its first look.
const neverSeen = "it was never seen, and is looked at first"

// device is the drive as the object that is reported. While a guest has it its texts are those that are stored: they say what
// the guest was given.
func (v *view) device(host string) *cyborg.DriverDevice {
	is := v.kept.Drive
	switch {
	case v.held():
		is = driveOf(v.row)
	case v.now.Serial != "":
		is = v.now
	}
	info, _ := json.Marshal(board{is.Serial, is.Firmware})
	at := v.decision.Device
	r := pci.NewReport(host, v.decision)
	attributes := []*cyborg.DriverAttribute{
		{Key: ovo.Of("rc"), Value: ovo.Of(ResourceClass)},
		{Key: ovo.Of("trait0"), Value: ovo.Of("CUSTOM_NVME_" + strings.ToUpper(at.VendorID))},
		{Key: ovo.Of("trait1"), Value: ovo.Of("CUSTOM_NVME_PRODUCT_ID_" + strings.ToUpper(at.ProductID))},
	}
	return &cyborg.DriverDevice{
		Vendor: ovo.Of(r.Vendor), Model: ovo.Of(cmp.Or(is.Model, r.Model)), Type: ovo.Of(cyborg.NVME),
		StdBoardInfo: ovo.NullOf(r.StdBoardInfo), VendorBoardInfo: ovo.NullOf(string(info)),
		ControlpathID: ovo.Of(&cyborg.DriverControlPathID{CpidType: ovo.Of(pci.HandleType), CpidInfo: ovo.Of(r.CPIDInfo)}),
		DeployableList: ovo.Of([]*cyborg.DriverDeployable{{
			Name: ovo.Of(r.DeployableName), NumAccelerators: ovo.Of[int64](1), DriverName: ovo.NullOf(Name),
			AttributeList: ovo.NullOf(attributes),
			AttachHandleList: ovo.NullOf([]*cyborg.DriverAttachHandle{{
				AttachType: ovo.Of(pci.HandleType), AttachInfo: ovo.Of(arq.Describe(r.AttachInfo, true, at.NUMANode)),
			}}),
		}}),
	}
}
