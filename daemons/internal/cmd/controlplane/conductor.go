package controlplane

import (
	"sync"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/conductor"
	"github.com/go-cyborg/cyborg/daemons/internal/control/instances"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/messaging"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile"
)

// addConductor builds the conductor. It runs remotable methods itself and never forwards them over RPC.
func (p *Plane) addConductor() error {
	cfg := p.deps.Config
	cloud := p.deps.OpenStack
	metrics := p.metrics

	if err := cloud.CheckForConductor(); err != nil {
		return err
	}

	metrics.exportsProjects = cfg.Bool("conductor", "project_metrics")
	metrics.register(p.deps.Metrics)

	p.gate = &instances.Gate{Store: p.deps.Store, Cloud: p.Cloud, Notify: p.Teardown.Clean, Log: p.log}
	p.hosts = p.newHostMonitor()

	calls := agentCalls{Store: p.store, hostFacts: p.listHostFacts(), gate: p.gate, hosts: p.hosts}
	dispatcher, err := cyborg.Local(calls).Dispatcher(p.registry, p.deps.Hooks.Methods...)
	if err != nil {
		return err
	}

	replyBudget := cfg.Seconds("conductor", "report_reply_budget")
	if p.deps.ReplyBudget > 0 && !cfg.IsSet("conductor", "report_reply_budget") {
		replyBudget = p.deps.ReplyBudget
	}

	p.Manager, err = conductor.New(conductor.Config{
		Store:            p.store,
		Placement:        wrap[reconcile.Placement](p.deps.Hooks.Placement, p.Capacity),
		Capacity:         p.Capacity,
		Providers:        cloud.Placement,
		Agents:           p.agents,
		Notifier:         wrap(p.deps.Hooks.Notifier, cloud.notifier()),
		Images:           wrap(p.deps.Hooks.Images, cloud.images),
		Now:              p.deps.Hooks.Now,
		Registry:         p.registry,
		Dispatcher:       dispatcher,
		Leases:           p.leases,
		Logger:           p.log,
		Instances:        p.tracker,
		Hosts:            p.hosts,
		Admit:            p.hosts.Admit,
		Released:         p.gate.NoteRelease,
		ReplyBudget:      replyBudget,
		PlacementWorkers: int(cfg.Int("conductor", "placement_workers")),
		BindTimeout:      cfg.Seconds("DEFAULT", "bind_timeout"),
		BindWorkers:      int(cfg.Int("DEFAULT", "thread_pool_size")),
		StepTimeout:      messaging.Timeout(cfg),
		Moved:            func(to string, took time.Duration) { metrics.moves.WithLabelValues(to).Observe(took.Seconds()) },
		Restored:         func(n int) { metrics.restored.Add(float64(n)) },
	})
	if err != nil {
		return err
	}

	return p.addRPCServer()
}

func (p *Plane) addRPCServer() error {
	endpoint, err := p.Manager.Endpoint()
	if err != nil {
		return err
	}

	deps := p.deps
	announce := sync.OnceFunc(func() { close(p.serving) })
	p.server, err = messaging.NewServer(deps.Config, deps.Bus, messaging.Service{
		Topic:    cyborgrpc.ConductorTopic,
		Name:     deps.ServerName,
		Endpoint: endpoint,
		Wire:     cyborgrpc.NewWire(p.registry),
		Logger:   p.log,
		Metrics:  deps.RPCMetrics,
		Ready: func(up bool) {
			deps.Readiness.Set(conditionBus, messaging.Consuming(up))
			if up {
				announce()
			}
		},
	})

	return err
}

// Serving returns a channel that is closed when the conductor first accepts calls.
func (p *Plane) Serving() <-chan struct{} { return p.serving }
