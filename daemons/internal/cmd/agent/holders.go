package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/cmd/agent/explain"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/messaging"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/rpc"
)

// conductorTime is how long somebody who looks at the host waits for a conductor.
const conductorTime = 5 * time.Second

// ask has a conductor answer somebody who looks at the host.
func ask(ctx context.Context, cfg *config.Config, question func(context.Context, *agent.Remote) error) (err error) {
	ctx, cancel := context.WithTimeout(rpc.WithRequest(ctx, rpc.AdminContext()), conductorTime)
	defer cancel()
	limits, err := messaging.Limits(cfg)
	if err != nil {
		return err
	}
	bus, err := messaging.OpenBus(cfg)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, bus.Close(context.WithoutCancel(ctx))) }()
	conductor, err := agent.Connect(bus, agent.ConnectConfig{Cap: limits.Conductor, Timeout: conductorTime})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, conductor.Close(context.WithoutCancel(ctx))) }()
	if !conductor.SupportsObjectIndirection() {
		return fmt.Errorf("[upgrade_levels] conductor = %s does not admit the question", conductor.Cap())
	}
	if err := question(ctx, conductor); err != nil {
		return fmt.Errorf("no conductor answered: %w", err)
	}
	return nil
}

// tellStored tells a driver that erases devices what the conductor has stored of the host: it cannot tell a guest from somebody
// else otherwise.
func tellStored(ctx context.Context, cfg *config.Config, conductor *agent.Remote, driver agent.Custodian) error {
	var all reconcile.Inventory
	for _, host := range hostNames(cfg) {
		have, err := agent.Stored(ctx, conductor.Inventory(), host)
		if err != nil {
			return err
		}
		all.Devices = append(all.Devices, have.Devices...)
	}
	driver.Stored(ctx, all)
	return nil
}

// holders asks a conductor which functions of the host guests have. Drivers that need it learn what is stored.
func holders(ctx context.Context, cfg *config.Config, made []agent.Driver) (map[pci.Address][]explain.Holder, error) {
	held := map[pci.Address][]explain.Holder{}
	err := ask(ctx, cfg, func(ctx context.Context, conductor *agent.Remote) error {
		for _, host := range hostNames(cfg) {
			handles, referenced, err := conductor.Inventory().AttachHandles(ctx, host)
			if err != nil {
				return err
			}
			allocated(held, handles.All(), referenced.All())
		}
		for _, driver := range made {
			if c, ok := driver.(agent.Custodian); ok {
				if err := tellStored(ctx, cfg, conductor, c); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return held, nil
}

// allocated adds the handles that are allocated: in use, or named by an accelerator request.
func allocated(held map[pci.Address][]explain.Holder, handles, referenced []*cyborg.AttachHandle) {
	named := map[string]bool{}
	for _, h := range referenced {
		named[h.UUID.Or("")] = true
	}
	for _, h := range handles {
		_, address, ok := infoOf(h.AttachInfo.Or(""))
		if !ok || !h.InUse.Or(false) && !named[h.UUID.Or("")] {
			continue
		}
		since := h.UpdatedAt.Or(h.CreatedAt.Or(time.Time{}))
		held[address] = append(held[address], explain.Holder{Handle: h.UUID.Or(""), Since: since.UTC()})
	}
}
