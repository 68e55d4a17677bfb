//go:build integration

package conductors_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/agent"
	agentcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/drivers"
	"github.com/go-cyborg/cyborg/daemons/internal/drivers/pciids"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
	"github.com/go-cyborg/cyborg/pci/sysfs/recorded"
	"github.com/go-cyborg/cyborg/rpc"
	"github.com/go-cyborg/cyborg/rpc/amqp"
)

const (
	devicesPerAgent = 8
	// periodsPerCycle is the number of consecutive periods among which one is complete.
	periodsPerCycle = 10
	// maxCallsPerPeriod is the highest mean of a quiet host over a cycle.
	maxCallsPerPeriod = 2

	gpuRule = `{"vendor_id": "10de"}`
)

func gpuAddress(index int) string { return fmt.Sprintf("0000:%02x:00.0", 0x10+index) }

// writeHostTree writes the sysfs tree of a host with GPUs and some other functions, for agents and for lspci.
func writeHostTree(t *testing.T, dir string, others int) {
	t.Helper()

	var table string
	for i := range devicesPerAgent {
		table += fmt.Sprintf("%s  10de  20b5  030200  vfio-pci  0  iommu=%d\n", gpuAddress(i), i)
	}

	for i := range others {
		table += fmt.Sprintf("0000:7f:%02x.%d  8086  3250  088000  skx_uncore  0  iommu=%d\n", i/8, i%8, devicesPerAgent+i)
	}

	tree, err := recorded.ParseDevices(table)
	testutil.Must(t, err)

	tree["pci.ids"] = recorded.Node{Content: []byte("10de  NVIDIA Corporation\n\t20b5  GA100 [A100 PCIe 80GB]\n")}
	testutil.Must(t, tree.Expand(dir))

	functions, err := filepath.Glob(filepath.Join(dir, "bus/pci/devices/*"))
	testutil.Must(t, err)
	for _, function := range functions {
		testutil.Must(t, os.WriteFile(filepath.Join(function, "config"), make([]byte, 256), 0o600))
	}
}

// steppedAgents runs agents as cyborg-agent assembles them, but lets the benchmark start each period. They share one PCI
// tree and one RPC client, so their periods must not overlap: an agent takes any call of its client for a possible change.
type steppedAgents struct {
	t      *testing.T
	daemon agentcmd.Daemon
	remote *agent.Remote
	dir    string
	calls  atomic.Int64
	// periods holds, for each agent, the function that runs its next period.
	periods []func() error
	// rounds counts the calls of runPeriods, and warmUpCalls the RPC calls before the first measured one.
	rounds      int
	warmUpCalls int64
	// extraWarmUpRounds extends the warm-up beyond warmUpPeriods.
	extraWarmUpRounds int

	ctx     context.Context
	running sync.WaitGroup
	stop    func()
}

func newSteppedAgents(t *testing.T, url, sysfs string) *steppedAgents {
	t.Helper()

	a := &steppedAgents{t: t, dir: t.TempDir(), daemon: agentcmd.Daemon{Sysfs: sysfs, Names: pciids.Files{filepath.Join(sysfs, "pci.ids")}}}
	bus, err := amqp.Open(amqp.Config{URL: url, ControlExchange: "cyborg"})
	testutil.Must(t, err)

	a.remote, err = agent.Connect(bus, agent.ConnectConfig{Timeout: 10 * time.Minute, Interceptors: []rpc.Interceptor{a.countCall}})
	testutil.Must(t, err)

	ctx, cancel := context.WithCancel(speedContext(t))
	a.ctx = ctx

	a.stop = sync.OnceFunc(func() {
		cancel()
		a.running.Wait()
		testutil.Must(t, errors.Join(a.remote.Close(context.Background()), bus.Close(context.Background())))
	})
	t.Cleanup(a.stop)

	return a
}

func (a *steppedAgents) countCall(ctx context.Context, _ rpc.CallInfo, next func(context.Context) error) error {
	a.calls.Add(1)
	return next(ctx)
}

func (a *steppedAgents) configure(host string) *config.Config {
	dir := filepath.Join(a.dir, host)
	cfg, err := config.FromText(config.Facts{Hostname: host, FQDN: host, Program: agentcmd.Program}, fmt.Sprintf(
		"[DEFAULT]\nstate_path = %s\n[agent]\nenabled_drivers = pci_driver\nnova_config_files =\nlibvirt_guest_dir = %s\n[pci]\ndevice_spec = %s\n",
		dir, a.guestDir(host), gpuRule))
	testutil.Must(a.t, errors.Join(err, os.MkdirAll(a.guestDir(host), 0o700)))
	return cfg
}

func (a *steppedAgents) guestDir(host string) string { return filepath.Join(a.dir, host, "guests") }

// add adds an agent. Its first period includes its start.
func (a *steppedAgents) add(host string) {
	begin, results := make(chan struct{}, 1), make(chan error, 2) // results has room for a period and for the end of Run
	waitForTurn := func() {
		select {
		case <-begin:
		case <-a.ctx.Done():
		}
	}

	cfg := a.configure(host)
	runner, _, err := a.daemon.Assemble(agentcmd.Assembly{
		Config:    cfg,
		Options:   drivers.OptionsOf(cfg),
		Conductor: a.remote,
		Agent: agent.Config{
			Hostname:  host,
			Inventory: a.remote.Inventory(),
			Logger:    slog.New(slog.DiscardHandler),
			Interval:  time.Millisecond, // the next period is due as soon as Reported returns
			Reported: func(err error) {
				results <- err
				waitForTurn()
			},
		},
	})
	testutil.Must(a.t, err)

	a.running.Go(func() {
		waitForTurn()
		results <- errors.Join(errors.New("the agent has stopped"), runner.Run(a.ctx))
	})

	a.periods = append(a.periods, func() error {
		begin <- struct{}{}
		return <-results
	})
}

// runPeriods runs the next period of each agent, one after the other. It fails if the hosts were not quiet in the cycle
// that follows the warm-up.
func (a *steppedAgents) runPeriods() error {
	for _, runPeriod := range a.periods {
		if err := runPeriod(); err != nil {
			return err
		}
	}

	a.rounds++
	measuredRounds := a.rounds - warmUpPeriods - a.extraWarmUpRounds
	if measuredRounds == 0 {
		a.warmUpCalls = a.calls.Load()
	}

	calls, most := a.countCycleCalls(), int64(len(a.periods)*periodsPerCycle*maxCallsPerPeriod)
	if measuredRounds == periodsPerCycle && calls > most {
		return fmt.Errorf("the hosts are not quiet: %d calls in a cycle, want at most %d", calls, most)
	}

	return nil
}

// countCycleCalls returns the number of calls since the warm-up.
func (a *steppedAgents) countCycleCalls() int64 { return a.calls.Load() - a.warmUpCalls }
