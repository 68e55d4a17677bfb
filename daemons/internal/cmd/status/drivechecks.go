package status

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/messaging"
	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/rpc"
)

// probeCount is the number of probe calls sent to the conductors' shared queue. The broker distributes calls
// round-robin, so the probes reach up to 64 conductors. With fewer conductors, the extra probes make up for other
// traffic on the queue.
const probeCount = 64

// Timeouts for one probe and for all probes. They are short because the command is interactive.
const (
	probeTimeout      = 5 * time.Second
	totalProbeTimeout = 20 * time.Second
)

// checkDrives checks for conductors that would assign an unerased NVMe drive, and for a version cap that blocks all NVMe
// binds.
func (c *checks) checkDrives(ctx context.Context) Result {
	if r := c.skipWithoutDatabase(ctx); r != nil {
		return *r
	}
	n, err := c.store.Drives(ctx)
	switch {
	case err != nil:
		return newResult(Failure, "The devices cannot be read: %v", err)
	case n == 0:
		return newResult(Success, "No NVMe device is stored.")
	}
	unasked := c.probeConductors(ctx)
	if old, found := errors.AsType[*cyborgrpc.TooOldError](unasked); found {
		return newResult(Failure, "%d NVMe device(s) are stored, and a conductor that never erases them serves the topic %s: it can give a drive to the next guest"+
			" with the previous guest's data. Stop every Python conductor before any request is bound. It answered: %s", n, cyborgrpc.ConductorTopic, oneLine(old.Err))
	}
	limits, err := messaging.Limits(c.config)
	if err == nil && cyborgrpc.CleanupDevice.Allowed(rpc.Remote{Cap: limits.Agent}) != nil {
		return newResult(Warning, "%d NVMe device(s) are stored, and [upgrade_levels] agent = %s prevents binding them, because agents cannot be told to erase them."+
			" Upgrade all agents, then set agent = %s for conductors and APIs.", n, limits.Agent, cyborgrpc.CleanupDevice.Version())
	}
	if unasked != nil {
		return newSkippedResult("cannot ask the conductors whether they support NVMe cleanup: %s", oneLine(unasked))
	}
	return newResult(Success, "%d NVMe device(s) are stored, and every conductor that answered supports erasing them between guests.", n)
}

// probeConductors checks that the conductors support NVMe cleanup. It returns a *[cyborgrpc.TooOldError] if one does not.
// Any other error means that the probe failed.
func (c *checks) probeConductors(ctx context.Context) (err error) {
	if !c.config.IsSet("DEFAULT", "transport_url") {
		return errors.New("[DEFAULT] transport_url is missing")
	}
	registry, err := cyborg.NewRegistry()
	if err != nil {
		return err
	}
	object, err := registry.Append(nil, &cyborg.DeviceCleanup{})
	if err != nil {
		return err
	}
	bus, err := c.open(c.config)
	if err != nil {
		return err
	}
	wire := cyborgrpc.NewWire(registry)
	client := rpc.NewClient(bus, rpc.ClientConfig{Serializer: wire, Exceptions: cyborgrpc.Exceptions(), Timeout: probeTimeout})
	defer func() {
		ctx := context.WithoutCancel(ctx)
		_ = errors.Join(client.Close(ctx), bus.Close(ctx)) // a close error does not affect the result
	}()
	limits, err := cyborgrpc.ParseLimits(cyborgrpc.ConductorVersion, "") // ignore the local version cap: the probe tests the conductors
	if err != nil {
		return err
	}
	conductors, err := cyborgrpc.NewConductorAPI(client, wire, limits)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(rpc.WithRequest(ctx, rpc.AdminContext()), totalProbeTimeout)
	defer cancel()
	return sendProbes(ctx, conductors.Indirection(), object)
}

// sendProbes asks the conductors to convert a DeviceCleanup object to the version that the object already has. The call
// has no side effects, and succeeds only if the conductor knows the DeviceCleanup class.
func sendProbes(ctx context.Context, conductors ovo.Indirection, object json.RawMessage) error {
	for i := range probeCount {
		if _, err := conductors.ObjectBackportVersions(ctx, object, ovo.Manifest{cyborg.NameDeviceCleanup: "1.0"}); err != nil {
			return fmt.Errorf("probe %d of %d: %w", i+1, probeCount, err)
		}
	}
	return nil
}
