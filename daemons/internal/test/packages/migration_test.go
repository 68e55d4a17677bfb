//go:build packages

package packages

import (
	"net/http"
	"strings"
	"testing"
)

// kolla runs one of these commands whenever it changes a service: the one from the API's image.
const (
	pythonDBSync = "/usr/bin/cyborg-dbsync upgrade\n"
	goDBSync     = "/usr/libexec/go-cyborg/cyborg-dbsync upgrade\n"
)

func TestMigrationFromCyborg14AndRollbackKeepHeldDevices(t *testing.T) {
	page := readMigrationPage(t)
	c := startCyborg14(t)
	follow := func(step, script string) string {
		t.Helper()
		t.Log(step)
		output := c.run(page.prepare + script)
		c.checkServers()
		return output
	}
	c.run(readInstallPage(t).install)

	c.removeProjects(c.holders...)
	checkSample(t, follow("upgrade the database", page.upgradeDatabase), page.upgradeOutput)
	c.expect("if "+pythonDBSync+"then echo works; else echo fails; fi | tail -n 1", "fails")

	c.removeProjects(c.visitor) // it was created after the first data migration
	c.appendConfig(page.apiConfig)
	follow("switch the API", goDBSync+page.switchAPIs)
	if status, _ := c.api.Do(http.MethodGet, "/devices", nil); status != http.StatusForbidden {
		t.Errorf("a member lists the devices with status %d, want 403", status)
	}
	c.reportNewGPU("cyborg-agent")
	follow("switch the conductor", goDBSync+page.switchConductors)
	c.reportNewGPU("cyborg-agent")
	follow("switch the agent", goDBSync+page.switchAgents)
	c.reportNewGPU("go-cyborg-agent")
	checkSample(t, follow("check the result", page.checkResult), page.auditOutput)
	c.expect(showState+goUnits, "active active active")

	follow("prepare the rollback", "systemctl stop go-cyborg-agent\n"+readRollbackPreparation(t))
	follow("restore the agent", goDBSync+page.restoreAgents)
	follow("restore the conductor", goDBSync+page.restoreConductors)
	follow("restore the revision", page.stamp)
	c.reportNewGPU("cyborg-agent")
	follow("restore the API", pythonDBSync+page.restoreAPIs)
	c.expect(showState+goUnits, "inactive inactive inactive")

	follow("migrate again", page.upgradeDatabase+page.switchAPIs+page.switchConductors+page.switchAgents+page.checkResult)
}

// checkSample checks that the output of a page's commands contains the sample that the page shows.
func checkSample(t *testing.T, output, sample string) {
	t.Helper()
	if !strings.Contains(output, strings.TrimSpace(sample)) {
		t.Errorf("the page shows:\n%s\nbut the commands print:\n%s", sample, output)
	}
}
