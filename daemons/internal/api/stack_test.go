package api_test

import (
	"context"
	"database/sql"
	"errors"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/gophercloud/gophercloud/v2"

	"github.com/go-cyborg/cyborg/daemons/internal/api"
	"github.com/go-cyborg/cyborg/daemons/internal/api/policy"
	apicmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/api"
	"github.com/go-cyborg/cyborg/daemons/internal/conductor"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/nova"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile/placement"
	placementmemory "github.com/go-cyborg/cyborg/reconcile/placement/memory"
	"github.com/go-cyborg/cyborg/rpc"
	"github.com/go-cyborg/cyborg/rpc/memory"
)

// stack is the API with a real conductor on a message bus, a database and a Placement. Only Nova and the agents are
// faked.
type stack struct {
	*api.Handler
	db        *sql.DB // for writing rows as Python Cyborg would
	conductor *cyborgrpc.ConductorAPI
	placement *placementmemory.Handler
	nova      *novaPlayer
	agents    *agentPlayer
}

func newStack(t *testing.T, settings api.Config, p policy.Config) *stack {
	t.Helper()
	s := &stack{placement: placementmemory.New(nil), nova: &novaPlayer{}, agents: &agentPlayer{}}
	file := filepath.Join(t.TempDir(), "cyborg.sqlite")
	database := openCaseless(t, file)
	s.db = openRows(t, file)
	registry, err := cyborg.NewRegistry()
	if err != nil {
		t.Fatal(err)
	}
	dispatcher, err := cyborg.Local(database).Dispatcher(registry)
	if err != nil {
		t.Fatal(err)
	}
	provider := placement.NewNoAuth("http://placement.invalid", placementmemory.Client(s.placement), placement.Config{})
	manager, err := conductor.New(conductor.Config{
		Store: database, Placement: provider, Providers: provider, Agents: s.agents,
		Registry: registry, Dispatcher: dispatcher,
		Notifier: nova.New(&gophercloud.ServiceClient{
			ProviderClient: &gophercloud.ProviderClient{HTTPClient: http.Client{Transport: s.nova}},
			Endpoint:       "http://nova.invalid/v2.1/",
		}),
	})
	if err != nil {
		t.Fatal(err)
	}
	s.conductor = serve(t, manager, cyborgrpc.NewWire(registry))
	p.EnforceScope = true
	if settings.Policy, err = policy.New(policy.Defaults(), nil, p); err != nil {
		t.Fatal(err)
	}
	parts := apicmd.Parts{Store: database, Conductor: s.conductor, Agents: s.agents, Placement: provider}
	s.Handler, _, err = parts.Handler(settings)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// serve runs a conductor on a bus of its own and returns its client.
func serve(t *testing.T, manager *conductor.Manager, wire cyborgrpc.Wire) *cyborgrpc.ConductorAPI {
	t.Helper()
	endpoint, err := manager.Endpoint()
	if err != nil {
		t.Fatal(err)
	}
	bus, up := memory.New(), make(chan bool, 2)
	server, err := rpc.NewServer(bus, rpc.ServerConfig{
		Target:    rpc.Target{Topic: cyborgrpc.ConductorTopic, Server: "c1"},
		Endpoints: []*rpc.Endpoint{endpoint}, Serializer: wire, Exceptions: cyborgrpc.Exceptions(),
		Ready: func(is bool) { up <- is },
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- server.Run(ctx) }()
	client := rpc.NewClient(bus, rpc.ClientConfig{Serializer: wire, Exceptions: cyborgrpc.Exceptions()})
	t.Cleanup(func() {
		err := client.Close(context.Background())
		stop()
		if err := errors.Join(err, <-ended, manager.Close(context.Background())); err != nil {
			t.Error(err)
		}
	})
	<-up
	out, err := cyborgrpc.NewConductorAPI(client, wire, cyborgrpc.DefaultLimits())
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// openCaseless makes a database that compares texts without case, as the Python API's MariaDB does.
func openCaseless(t *testing.T, file string) *store.Store {
	t.Helper()
	open := func() *store.Store {
		s, err := store.Connect(t.Context(), store.Config{URL: "sqlite:///" + file, Unsynced: true})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	s := open()
	if err := errors.Join(s.CreateSchema(t.Context()), s.Close()); err != nil {
		t.Fatal(err)
	}
	db := openRows(t, file)
	for _, q := range []string{
		"PRAGMA writable_schema = ON",
		"UPDATE sqlite_master SET sql = replace(replace(replace(sql, ') NOT NULL', ') COLLATE NOCASE NOT NULL'), " +
			"'(255),', '(255) COLLATE NOCASE,'), '(36),', '(36) COLLATE NOCASE,')",
		"PRAGMA writable_schema = RESET",
	} {
		if _, err := db.ExecContext(t.Context(), q); err != nil {
			t.Fatalf("%s: %v", q, err)
		}
	}
	s = open()
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func openRows(t *testing.T, file string) *sql.DB {
	t.Helper()
	db, err := sql.Open("sqlite", file)
	if err != nil {
		t.Fatal(err)
	}
	db.SetMaxOpenConns(1)
	t.Cleanup(func() { _ = db.Close() })
	return db
}
