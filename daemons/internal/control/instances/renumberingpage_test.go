package instances_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

// runOnPageHost runs a test on the host that the manual's examples name.
func runOnPageHost(t *testing.T, hardware testcloud.Hardware, test func(bay)) {
	t.Helper()
	testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) { test(bay{c, c.AddHost("compute-1", hardware)}) })
}

// followSection runs the commands of a section of the page on changed addresses, waits for a report, and returns their output.
func (b bay) followSection(heading string) (output string) {
	b.Helper()
	return b.followPage("pci-addresses.md", heading)
}

// followPage is like followSection for any page of the operator's manual.
func (b bay) followPage(name, heading string) (output string) {
	b.Helper()
	page, err := os.ReadFile("../../../../docs/operator/" + name)
	b.Must(err)
	_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for line := range strings.Lines(section) {
		command, isCommand := strings.CutPrefix(line, "    cyborg-manage ")
		if !isCommand {
			continue
		}
		out := b.Manage(strings.Fields(command)...)
		if out.Code != 0 {
			b.Fatalf("%s: %+v", line, out)
		}
		output += out.Stdout
	}
	b.Pass(2 * time.Minute)
	return output
}

func TestCommandsOfTheAddressPageIdentifyAnAmbiguousCard(t *testing.T) {
	runOnPageHost(t, testcloud.Hardware{Devices: listGPUs("1b", "2b"), Config: allGPUs}, func(b bay) {
		server := b.Boot(b.at("1b"))
		b.renumber(map[string]string{"1b": "2b", "2b": "3b"})
		b.wantRefusal(server)

		if output := b.followSection("Identify devices"); !strings.Contains(output, "address_changed") {
			b.Errorf("the commands do not show the problem:\n%s", output)
		}
		b.wantStart(server, onBus("2b"))
		b.wantFree("3b")
		b.wantProblem()
	})
}

func TestCommandsOfTheAddressPageAcceptANewSelection(t *testing.T) {
	hardware := testcloud.Hardware{Devices: listGPUs("1b slot=1", "2b slot=2"), Config: allGPUs + "exclude_list = " + onBus("2b") + "\n"}
	runOnPageHost(t, hardware, func(b bay) {
		b.renumber(map[string]string{"1b": "1b", "2b": "3b"})
		b.wantFree("1b")
		b.wantProblem("is now selected, because of exclude_list")

		b.followSection("Correct a rule")
		b.wantFree("1b", "3b")
		b.wantProblem()
	})
}
