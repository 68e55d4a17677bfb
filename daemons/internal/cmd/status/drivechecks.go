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

// questions is how many calls are sent to the queue that the conductors share. The broker gives them out in turn, so each
// of as many conductors gets one; with few conductors none is passed over because of the calls of others.
const questions = 64

// answerWithin bounds one question, and questionsWithin all of them: somebody waits for the table.
const (
	answerWithin    = 5 * time.Second
	questionsWithin = 20 * time.Second
)

// drives finds what would give an NVMe drive to a guest before it is erased, and what keeps all drives from guests.
func (c *checks) drives(ctx context.Context) Result {
	if r := c.usable(ctx); r != nil {
		return *r
	}
	n, err := c.store.Drives(ctx)
	switch {
	case err != nil:
		return result(Failure, "The devices cannot be read: %v", err)
	case n == 0:
		return result(Success, "No NVMe device is stored.")
	}
	unasked := c.askConductors(ctx)
	if old, found := errors.AsType[*cyborgrpc.TooOldError](unasked); found {
		return result(Failure, "%d NVMe device(s) are stored, and a conductor that never erases them serves the topic %s: it can give a drive to the next guest"+
			" with the data of the last one. Stop every Python conductor before any request is bound. It answered: %s", n, cyborgrpc.ConductorTopic, flat(old.Err))
	}
	limits, err := messaging.Limits(c.config)
	if err == nil && cyborgrpc.CleanupDevice.Allowed(rpc.Remote{Cap: limits.Agent}) != nil {
		return result(Warning, "%d NVMe device(s) are stored, and [upgrade_levels] agent = %s keeps them from all requests: nobody could have them erased afterwards."+
			" Upgrade all agents, then set agent = %s for conductors and APIs.", n, limits.Agent, cyborgrpc.CleanupDevice.Version())
	}
	if unasked != nil {
		return skipped("the conductors cannot be asked whether they erase NVMe devices: %s", flat(unasked))
	}
	return result(Success, "%d NVMe device(s) are stored, and every conductor that answered has them erased between two guests.", n)
}

// askConductors asks the conductors whether they know the life cycle of NVMe devices. The answer of one that does not is
// a *[cyborgrpc.TooOldError]; any other error says why they were not asked.
func (c *checks) askConductors(ctx context.Context) (err error) {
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
	client := rpc.NewClient(bus, rpc.ClientConfig{Serializer: wire, Exceptions: cyborgrpc.Exceptions(), Timeout: answerWithin})
	defer func() {
		ctx := context.WithoutCancel(ctx)
		_ = errors.Join(client.Close(ctx), bus.Close(ctx)) // the answers are there
	}()
	limits, err := cyborgrpc.ParseLimits(cyborgrpc.ConductorVersion, "") // what conductors know is asked, not what is permitted here
	if err != nil {
		return err
	}
	conductors, err := cyborgrpc.NewConductorAPI(client, wire, limits)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(rpc.WithRequest(ctx, rpc.AdminContext()), questionsWithin)
	defer cancel()
	return ask(ctx, conductors.Indirection(), object)
}

// ask has an object of the life cycle converted to the version that it has: that reads and writes nothing, and only a
// conductor that knows the class can do it.
func ask(ctx context.Context, conductors ovo.Indirection, object json.RawMessage) error {
	for i := range questions {
		if _, err := conductors.ObjectBackportVersions(ctx, object, ovo.Manifest{cyborg.NameDeviceCleanup: "1.0"}); err != nil {
			return fmt.Errorf("question %d of %d: %w", i+1, questions, err)
		}
	}
	return nil
}
