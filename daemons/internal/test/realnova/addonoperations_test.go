//go:build integration

package realnova_test

import (
	"slices"

	"github.com/go-cyborg/cyborg/daemons/internal/test/manual"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

// createAddonServers creates a server with an unmanaged card, and one with a vGPU and a drive.
func (c cloud) createAddonServers(h *host) []*server {
	return []*server{c.create(alice, "unmanaged", h), c.createWithAgentMdev("vgpu-drive", h)}
}

func testAddonAfterRebuildAndUnshelve(c cloud) {
	h := c.cn1
	servers := c.createAddonServers(h)
	c.startAPI("") // it logs the message below only once for each user
	for _, s := range servers {
		c.rebuild(s, alice)
	}
	c.expectBoundHostdevs(servers...)
	c.waitForLog("api", "below microversion 2.4", "harmless for nova-api and nova-conductor")
	c.verify()

	for _, s := range servers {
		c.shelve(s, alice)
	}
	c.waitForRemovedDefinitions(h)
	c.verify()
	for _, s := range servers {
		c.requestAction(s, admin, "unshelve", object{"host": h.name})
		c.waitForSpawn(s, h)
	}
	c.expectBoundHostdevs(servers...)
	c.verify()
}

func testAddonAfterEvacuation(c cloud) {
	if !c.nova.evacuatesReservedDevices() {
		c.T.Skipf("the Placement of Nova %d refuses to evacuate a server whose device is reserved", c.nova)
	}
	source, target := c.cn1, c.cn2
	defer c.offerAddonDevices(target)()
	defer c.useDriver(target, "")
	defer c.finishCase() // the target must have no guests when it loses its devices and its driver
	c.useDriver(target, source.computeConfig)

	servers := c.createAddonServers(source)
	c.crashHost(source)
	for _, s := range servers {
		c.finishEvacuation(s)
	}
	c.expectBoundHostdevs(servers...)

	// The source keeps the old definitions until its nova-compute starts.
	c.startAgent(source)
	for _, s := range servers {
		c.waitForOmission(s, false)
	}
	c.recoverHost(source)
	c.verify()
}

// replaceCard stops a server, and gives it another card. The old one is disabled until the returned function is called.
func (c cloud) replaceCard(s *server, address string) (enable func()) {
	c.T.Helper()
	hostname := s.host.name
	c.stop(s, s.owner)
	c.manage("device", "disable", hostname, address, "--reason", "test")
	c.manage("device", "replace", hostname, address, "--reason", "test")
	s.devices = c.boundDevices(s)
	hasOldCard := slices.ContainsFunc(c.readARQs(s), func(a arq) bool { return a.address() == address })
	testutil.Must(c.T, errorUnless(!hasOldCard, "server %s still has %s", s.id, address))
	return func() { c.manage("device", "enable", hostname, address) }
}

func testAddonAfterReplacement(c cloud) {
	for _, flavor := range []string{"unmanaged", "mdev-drive"} {
		s := c.create(alice, flavor, c.cn1)
		enable := c.replaceCard(s, c.readARQs(s)[0].address())
		c.hardReboot(s, alice)
		enable()
		c.expectBoundHostdevs(s)
	}
	c.startAgent(c.cn1) // it notices at once that no definition has the old cards
	c.verify()
}

// testReplacedMdevWithoutAddon uses a guest without PCI functions, whose definition has nothing else of Cyborg's.
func testReplacedMdevWithoutAddon(c cloud) {
	if !c.nova.attachesMdevs() {
		c.T.Skipf("Nova %d attaches no mdev without the add-on", c.nova)
	}
	h := c.cn1
	defer h.takeCreatedMdevs()
	c.useDriver(h, unchangedDriver)
	s := c.create(alice, "mdev-only", h)
	old := c.findMdevARQ(s)
	defer c.replaceCard(s, old.address())()
	c.startAgent(h)
	c.waitForOmission(s, false) // the server has not restarted yet

	for range 2 { // a further hard reboot is no remedy
		c.hardReboot(s, alice)
		c.expectHostdevs(s, formatMdev(old.HandleUUID), formatMdev(c.findMdevARQ(s).HandleUUID))
	}
	c.startAgent(h)
	c.waitForOmission(s, true)

	operator := &repair{cloud: c, host: h}
	operator.waitForAdvice(old.HandleUUID)
	operator.waitForAdvice(`add-on\s+for\s+nova-compute`)
	reboot := operator.waitForAdvice("openstack server reboot --hard [-0-9a-f]+")
	p := c.openAddonPage("Enable it in nova-compute")
	p.runThrough("systemctl restart nova-compute")
	p.steps.SkipRest()
	c.openstack(manual.SplitCommand(reboot)[1:]...)
	c.waitForNova(s)
	c.expectBoundHostdevs(s)
	c.startAgent(h)
	c.waitForOmission(s, false)
}
