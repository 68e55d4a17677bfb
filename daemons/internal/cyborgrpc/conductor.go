package cyborgrpc

import (
	"encoding/json"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/config/upgradelevels"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/ovo/ovorpc"
	"github.com/go-cyborg/cyborg/rpc"
)

// ConductorTopic is the topic of every conductor.
const ConductorTopic = "cyborg-conductor"

// ConductorVersion is the highest version of the conductor interface that this package supports.
const ConductorVersion = upgradelevels.ConductorVersion

// heartbeatTimeout is how long a client waits for a heartbeat before it resends a call. Only RPC 1.0 methods are
// watched for heartbeats, because a Python conductor sends heartbeats forever when it receives an unknown method.
const heartbeatTimeout = 10 * time.Second

// The conductor's version 1.0 methods. Idempotent methods are resent after a lost connection. Watched methods are also
// resent when heartbeats stop. Some deletions are not watched, because a duplicate call could fail with "not found".
// [ConductorAPI.ReportData] decides for each report whether it can be resent.
var (
	ReportData              = rpc.NewMethod[ReportDataArgs, rpc.Null]("report_data", "1.0")
	DeviceProfileCreate     = rpc.NewMethod[DeviceProfileArgs, json.RawMessage]("device_profile_create", "1.0")
	DeviceProfileDelete     = rpc.NewMethod[DeviceProfileArgs, rpc.Null]("device_profile_delete", "1.0").Idempotent().RepeatAfter(-1)
	ARQCreate               = rpc.NewMethod[ARQCreateArgs, json.RawMessage]("arq_create", "1.0")
	ARQDeleteByUUID         = rpc.NewMethod[ARQDeleteByUUIDArgs, rpc.Null]("arq_delete_by_uuid", "1.0").Idempotent().RepeatAfter(-1)
	ARQDeleteByInstanceUUID = rpc.NewMethod[ARQDeleteByInstanceArgs, rpc.Null]("arq_delete_by_instance_uuid", "1.0").Idempotent().Watched(heartbeatTimeout)
	ARQApplyPatch           = rpc.NewMethod[ARQApplyPatchArgs, rpc.Null]("arq_apply_patch", "1.0")
)

// ObjectMethods returns the conductor's version 1.1 object operations. An error indicates a programming mistake in the
// method names.
func ObjectMethods() (ovorpc.Methods, error) { return ovorpc.NewMethods(ovorpc.DefaultNames()) }

// ReportDataArgs are the arguments of report_data.
type ReportDataArgs struct {
	Hostname string           `json:"hostname"` // name of the host's resource provider
	Devices  []ReportedDevice `json:"driver_device_list"`
}

// ReportedDevice is one device in a report. If the receiver cannot decode it, Err is set and Device is nil, so that the
// other devices can still be processed. Path then holds the control path, if that part was readable.
type ReportedDevice struct {
	Device *cyborg.DriverDevice
	Err    error
	Path   *cyborg.DriverControlPathID
}

// DeviceProfileArgs are the arguments of device_profile_create and device_profile_delete.
type DeviceProfileArgs struct {
	Profile *cyborg.DeviceProfile `json:"obj_devprof"`
}

// ARQCreateArgs are the arguments of arq_create.
type ARQCreateArgs struct {
	ARQ       *cyborg.ExtARQ `json:"obj_extarq"`
	ProfileID int64          `json:"devprof_id"`
}

// ARQDeleteByUUIDArgs are the arguments of arq_delete_by_uuid.
type ARQDeleteByUUIDArgs struct {
	ARQs string `json:"arqs"` // UUIDs joined by commas
}

// ARQDeleteByInstanceArgs are the arguments of arq_delete_by_instance_uuid.
type ARQDeleteByInstanceArgs struct {
	Instance string `json:"instance"`
}

// ARQApplyPatchArgs are the arguments of arq_apply_patch.
type ARQApplyPatchArgs struct {
	Patches     ARQPatches           `json:"patch_list"`
	ValidFields map[string]ARQFields `json:"valid_fields"` // by ARQ UUID
}

// ARQFields holds the fields set by a patch, as validated by the API. Other fields are nil and are sent as null; an
// omitted key means the same.
type ARQFields struct {
	Hostname     *string `json:"hostname"`
	DeviceRPUUID *string `json:"device_rp_uuid"`
	InstanceUUID *string `json:"instance_uuid"`
	ProjectID    *string `json:"project_id"`
}
