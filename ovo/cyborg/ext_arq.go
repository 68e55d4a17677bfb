package cyborg

import "github.com/go-cyborg/cyborg/ovo"

// ExtARQ is an ARQ with additional fields that are internal to Cyborg.
//
// Version 1.1 added support for the v2 API, 1.2 added deployable_id, and 1.3 moved to ARQ 1.2.
type ExtARQ struct {
	Object
	ARQ                ovo.Field[*ARQ]             `ovo:"arq"`
	Substate           ovo.Field[string]           `ovo:"substate"`
	DeployableUUID     ovo.Null[string]            `ovo:"deployable_uuid,UUID"`
	DeviceProfileGroup ovo.Null[map[string]string] `ovo:"device_profile_group"`
	AttachHandleID     ovo.Null[int64]             `ovo:"attach_handle_id"`
	DeployableID       ovo.Null[int64]             `ovo:"deployable_id"`
}

func extARQHistory() ovo.History {
	return ovo.History{
		ovo.V("1.0", ovo.Part("arq", "1.0")),
		ovo.V("1.1", ovo.SameFields(), ovo.Part("arq", "1.1")),
		ovo.V("1.2", ovo.Adds("deployable_id")),
		ovo.V("1.3", ovo.SameFields(), ovo.Part("arq", "1.2")),
	}
}

func extARQClass() *ovo.Class { return ovo.NewClass[ExtARQ]("ExtARQ", extARQHistory()) }

// FPGAExtARQ is an [ExtARQ] whose device may need programming. It has the same fields and versions.
type FPGAExtARQ struct{ ExtARQ }

func fpgaExtARQClass() *ovo.Class { return ovo.NewClass[FPGAExtARQ]("FPGAExtARQ", extARQHistory()) }
