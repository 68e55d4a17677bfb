package remedies_test

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/remedy"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/pci/sysfs/recorded"
)

const (
	vgpu = "0000:2b:00.4"

	gpuBehindPort = "0000:1a:00.0  8086  347a  0604  pcieport  0  width=16/16\n" +
		first + "  10de  7f01  0302  nvidia  0  port=0000:1a:00.0 width=16/16 speed=2.5/16.0 aer=0/0/0\n"
	gpuWithAudio = first + "  10de  7f01  0300  vfio-pci  0  iommu=1\n0000:1b:00.1  10de  1aef  0403  snd_hda_intel  0  iommu=1\n"
	gpuWithVF    = second + "  10de  7f02  0302  nvidia  0  iommu=2 totalvfs=2\n" +
		vgpu + "  10de  7f02  0302  nvidia  0  iommu=3 vgpu=558 vf=0 physfn=" + second + "\n"
)

var hardwareScenarios = []scenario{
	{"narrow link is reseated", "link_degraded", func(w *world) {
		w.addHost(testcloud.Hardware{Devices: gpuBehindPort, Config: selectGPUs("")})
		w.writeAttribute(first, "current_link_width", "4")
		w.allow(remedy.RestoreDevice, func() { w.writeAttribute(first, "current_link_width", "16") })
	}},
	{"degraded card is accepted", "link_degraded pci_errors", func(w *world) {
		w.addHost(testcloud.Hardware{Devices: gpuBehindPort, Config: selectGPUs("")})
		w.writeAttribute(first, "current_link_width", "4")
		w.writeAttribute(first, "aer_dev_fatal", "TOTAL_ERR_FATAL 1")
		w.faults = 2
		w.confirm(remedy.StateIsAcceptable)
	}},
	{"narrow design is accepted", "link_narrow", func(w *world) {
		w.faults = 0
		w.addHost(testcloud.Hardware{Devices: strings.ReplaceAll(gpuBehindPort, "width=16", "width=8"), Config: selectGPUs("")})
		w.confirm(remedy.StateIsAcceptable)
	}},
	{"audio function is bound", "iommu_group_in_use", func(w *world) {
		w.addHost(testcloud.Hardware{Devices: gpuWithAudio, Config: selectGPUs(`, "product_id": "7f01"`)})
		w.allow(remedy.ConfigureHost, func() { w.refit("snd_hda_intel", "vfio-pci") })
		w.expectFree(first)
	}},
	{"audio device is bound", "iommu_group_needed", func(w *world) {
		w.faults = 0
		w.addHost(testcloud.Hardware{Devices: gpuWithAudio, Config: selectGPUs("")})
		w.allow(remedy.ConfigureHost, func() { w.refit("snd_hda_intel", "vfio-pci") })
		w.expectFree(first)
	}},
	{"ports get groups of their own", "iommu_group_needed", func(w *world) {
		w.faults = 0
		const ports = first + "  10de  7f03  0200  nic  0  iommu=1\n0000:1b:00.1  10de  7f03  0200  nic  0  rev=a1 iommu=1\n"
		w.addHost(testcloud.Hardware{Devices: ports, Config: selectGPUs("")})
		w.allow(remedy.ConfigureHost, func() { w.refit("rev=a1 iommu=1", "rev=a1 iommu=2") })
		w.expectFree(first)
	}},
	{"driver is bound", "no_vfio_driver", func(w *world) {
		w.addHost(testcloud.Hardware{Devices: gpuBehindPort, Config: selectGPUs(`, "managed": false`) + "[agent]\nrequire_vfio_driver = true\n"})
		w.allow(remedy.ConfigureHost, func() { w.refit("nvidia", "vfio-pci") })
		w.expectFree(first)
	}},
	{"type is written again", "no_vgpu_type", func(w *world) {
		w.addHost(testcloud.Hardware{Devices: gpuWithVF, Config: selectGPUs(`, "address": "` + vgpu + `"`)})
		w.boot(w.host.Provider(vgpu))
		w.writeAttribute(vgpu, "nvidia/current_vgpu_type", "0")
		w.allow(remedy.ConfigureHost, func() { w.writeAttribute(vgpu, "nvidia/current_vgpu_type", "558") })
	}},
	{"IOMMU is enabled for two cards", "no_iommu", func(w *world) {
		cards := gpuBehindPort + second + "  10de  7f01  0302  nvidia  0\n"
		w.addHost(testcloud.Hardware{Devices: cards, Config: selectGPUs(""), Files: recorded.Tree{"kernel/iommu_groups": {Dir: true}}})
		w.allow(remedy.ConfigureHost, func() { w.Must(os.Mkdir(filepath.Join(w.host.Sysfs, "kernel/iommu_groups/0"), 0o750)) })
		w.expectFree(first, second)
	}},
	{"deselected card is selected again", "missing_but_held", func(w *world) {
		w.addHost(describeGPUs(""))
		w.expectStart(w.bootOnFirst(), first)
		w.reconfigure(selectGPUs("") + "exclude_list = " + first)
		w.allow(remedy.RestoreDevice, func() { w.reconfigure(selectGPUs("")) })
	}},
	{"disabled card is put back", "card_lost missing_but_disabled", func(w *world) {
		w.addHost(describeGPUs(""))
		w.disableFirst()
		line, _, _ := strings.Cut(w.host.Hardware.Devices, "\n")
		w.refit(line, "")
		w.allow(remedy.RestoreDevice, func() { w.refit("", line) })
		w.expectFree(second, third)
	}},
	{"wrong size is corrected", "set_incomplete", func(w *world) {
		w.addHost(describeGPUs(`, "set": "host", "set_size": 4`))
		w.allow(remedy.RegroupSet, func() { w.reconfigure(selectGPUs(asSet)) })
	}},
	{"holder of a future member is shelved", "set_waiting", func(w *world) {
		w.addHost(describeGPUs(""))
		w.bootOnFirst()
		w.reconfigure(selectGPUs(asSet))
	}},
	{"future member is enabled", "set_waiting", func(w *world) {
		w.addHost(describeGPUs(""))
		w.disableFirst()
		w.reconfigure(selectGPUs(asSet))
	}},
	{"cleanup command is restored", "card_change_while_held", func(w *world) {
		w.addHost(describeGPUs(withCleanup))
		w.expectStart(w.bootOnFirst(), first)
		w.reconfigure(selectGPUs(""))
		w.allow(remedy.CorrectRule, func() { w.reconfigure(selectGPUs(withCleanup)) })
	}},
}
