package cyborg

import (
	"context"
	"fmt"

	"github.com/go-cyborg/cyborg/ovo"
)

// DeviceCleanup is the class through which an agent reports the progress of an NVMe erase between guests. It has no
// fields; the state is stored with the device.
//
// Version 1.0 has the methods begin, finish, release and doubt.
type DeviceCleanup struct{ Object }

// DeviceCleanups holds the remotable methods of [DeviceCleanup]. attempt is a private token that the agent generates
// for one erase; only its holder can end the cleanup. An invalid state transition returns a [*CleanupError].
type DeviceCleanups struct {
	// Begin claims a device for one erase attempt. The device must be pending cleaning. The agent erases nothing until
	// Begin succeeds, and calls it again during the erase to renew the claim. Another attempt may take over a claim
	// that is not renewed for 90 s.
	Begin func(ctx context.Context, device, attempt string) error `ovo:"begin(cls, context, device_uuid, attempt)"`
	// Finish records the result of an erase attempt. The device becomes available, or enters the error state with the
	// given reason.
	Finish func(ctx context.Context, device, attempt string, outcome DeviceState, reason string) error `ovo:"finish(cls, context, device_uuid, attempt, outcome, reason)"`
	// Release gives up the claim on a device that the attempt has not modified.
	Release func(ctx context.Context, device, attempt string) error `ovo:"release(cls, context, device_uuid, attempt)"`
	// Doubt marks an available device as dirty because it shows signs of use.
	Doubt func(ctx context.Context, device, reason string) error `ovo:"doubt(cls, context, device_uuid, reason)"`
}

func localDeviceCleanups(db any) DeviceCleanups {
	keeper, ok := db.(CleanupKeeper)
	if !ok {
		missing := fmt.Errorf("%T does not implement CleanupKeeper", db)
		return DeviceCleanups{
			Begin:   func(context.Context, string, string) error { return missing },
			Finish:  func(context.Context, string, string, DeviceState, string) error { return missing },
			Release: func(context.Context, string, string) error { return missing },
			Doubt:   func(context.Context, string, string) error { return missing },
		}
	}
	return DeviceCleanups{
		Begin: func(ctx context.Context, device, attempt string) error {
			if attempt == "" {
				return &InvalidArgumentError{Method: NameDeviceCleanup + ".begin", Argument: "attempt", Reason: "is empty"}
			}
			return keeper.BeginCleanup(ctx, device, attempt)
		},
		Finish: func(ctx context.Context, device, attempt string, outcome DeviceState, reason string) error {
			if outcome != Available && outcome != Error {
				return &InvalidArgumentError{Method: NameDeviceCleanup + ".finish", Argument: "outcome", Reason: fmt.Sprintf("is %q, not available or error", outcome)}
			}
			return keeper.FinishCleanup(ctx, device, attempt, outcome, reason)
		},
		Release: keeper.ReleaseCleanup,
		Doubt:   keeper.DoubtDevice,
	}
}

func deviceCleanupClass() *ovo.Class {
	return ovo.NewClass[DeviceCleanup](NameDeviceCleanup, ovo.History{ovo.V("1.0")}, ovo.Methods[DeviceCleanups]())
}
