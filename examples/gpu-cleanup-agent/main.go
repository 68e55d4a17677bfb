// Gpu-cleanup-agent is cyborg-agent with one more driver, which runs a scrubbing tool on a GPU between tenants.
//
//	[agent]
//	enabled_drivers = scrubbed_gpu
//	[scrubbed_gpu]
//	product = 10de:25b6
//	command = /usr/local/sbin/scrub-gpu
//
// To try it without a GPU, set SYSFS to a copy of another host's /sys.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/agent/agentmain"
	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
)

const name = "scrubbed_gpu"

type driver struct{ host agentmain.Host }

// Without this check, a misspelled method would turn the cleanup off.
var _ agent.Cleaner = driver{}

func newDriver(host agentmain.Host) (agent.Driver, error) {
	if host.Options["product"] == "" || host.Options["command"] == "" {
		return nil, errors.New("the options product and command are required")
	}
	return driver{host}, nil
}

func (driver) Name() string { return name }

func (driver) InitHost(context.Context, agent.Caps) (agent.Needs, error) { return agent.Needs{}, nil }

func (d driver) Discover(context.Context) (gpus []*cyborg.DriverDevice, err error) {
	functions, _, err := d.host.PCI.Scan()
	for _, f := range functions {
		if f.VendorID+":"+f.ProductID == d.host.Options["product"] {
			gpus = append(gpus, d.describeGPU(f))
		}
	}
	return gpus, err
}

func (d driver) describeGPU(f pci.Device) *cyborg.DriverDevice {
	return &cyborg.DriverDevice{
		Vendor: ovo.Of(f.VendorID), Model: ovo.Of(f.ProductID), Type: ovo.Of(cyborg.GPU),
		StdBoardInfo: ovo.NullOf("{}"), VendorBoardInfo: ovo.NullOf("{}"),
		ControlpathID: ovo.Of(&cyborg.DriverControlPathID{CpidType: ovo.Of("PCI"), CpidInfo: ovo.Of(pci.CPIDInfo(f.Address))}),
		DeployableList: ovo.Of([]*cyborg.DriverDeployable{{
			Name: ovo.Of(d.host.Name + "_" + f.Address.String()), NumAccelerators: ovo.Of[int64](1), DriverName: ovo.NullOf(name),
			AttributeList: ovo.NullOf([]*cyborg.DriverAttribute{{Key: ovo.Of("rc"), Value: ovo.Of("PGPU")}}),
			AttachHandleList: ovo.NullOf([]*cyborg.DriverAttachHandle{{
				AttachType: ovo.Of("PCI"), AttachInfo: ovo.Of(pci.AttachInfo(f.Address, nil)),
			}}),
		}}),
	}
}

// CleanDevice runs the tool. The agent calls it when cleaning is safe, and again after a failure or a crash.
func (d driver) CleanDevice(ctx context.Context, gpu agent.CleanupTarget) error {
	cmd := exec.CommandContext(ctx, d.host.Options["command"], gpu.Address.String())
	cmd.WaitDelay = 5 * time.Second // the tool's children may keep its output open
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", cmd, err, output)
	}
	return nil
}

func main() {
	os.Exit(agentmain.Run(context.Background(), agentmain.Config{
		Sysfs: os.Getenv("SYSFS"),
		Drivers: []agentmain.Driver{{
			Name: name, New: newDriver,
			Options: []agentmain.Option{
				{Name: "product", Help: "vendor and product ID of the GPUs, such as 10de:25b6"},
				{Name: "command", Help: "program that scrubs the GPU whose PCI address is its argument"},
			},
		}},
	}))
}
