//go:build integration

package realnova_test

import (
	"context"
	"encoding/json"
	"net/http"
	"os/exec"
	"regexp"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/cmd/dbsync"
	"github.com/go-cyborg/cyborg/daemons/internal/cmd/manage"
	"github.com/go-cyborg/cyborg/daemons/internal/fleet/audit"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

// readBackupPage returns the commands of a section of the page "Back up and restore", and its configuration block.
func (c cloud) readBackupPage(heading string) (commands []string, config string) {
	_, section, _ := strings.Cut(c.readFile("../../../../docs/operator/backup.md"), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, match := range regexp.MustCompile(`(?m)^ {4,}(.+)$`).FindAllStringSubmatch(section, -1) {
		commands = append(commands, match[1])
	}
	if block := regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindStringSubmatch(section); block != nil {
		config = regexp.MustCompile(`(?m)^ +`).ReplaceAllString(block[1], "")
	}
	testutil.Must(c.T, errorUnless(len(commands) > 0 || config != "", "the page has no section %q", heading))
	return commands, config
}

// runSQLCommand runs a command of the page on one of the stack's databases.
func (c cloud) runSQLCommand(command, database string) {
	c.T.Helper()
	program, args, _ := strings.Cut(strings.ReplaceAll(command, "cyborg", c.Name+"_"+database), " ")
	cmd := exec.CommandContext(c.T.Context(), "sh", "-c", program+" -h 127.0.0.1 -u cyborg_test -pcyborg_test "+args)
	cmd.Dir = c.File("")
	output, err := cmd.CombinedOutput()
	testutil.Must(c.T, errorUnless(err == nil, "%s: %v: %s", command, err, output))
}

func runDBSync(ctx context.Context, v service.Invocation) int {
	return dbsync.Program{Invocation: v}.Run(ctx)
}

// testRestore backs the databases up, changes the servers and follows the page. Without databases, Cyborg's is lost.
func testRestore(c cloud, databases ...string) {
	kept, gone, moved := c.create(alice, "nvme", c.cn1), c.create(alice, "nvme", c.cn1), c.create(bob, "pci", c.cn1)
	c.stop(kept, alice)
	// The backup is at least a minute older than what follows.
	c.query("UPDATE extended_accelerator_requests SET updated_at = updated_at - INTERVAL 1 MINUTE")
	commands, _ := c.readBackupPage("Back up")
	for _, database := range databases {
		c.runSQLCommand(commands[0], database)
	}

	c.delete(gone, alice)
	c.shelve(moved, bob)
	c.verify()
	c.unshelve(moved, bob)
	c.create(bob, "nvme", c.cn1)
	c.stop(c.create(bob, "nvme", c.cn1), bob)
	c.stop(c.create(bob, "nvme", c.cn1), bob) // cn1 is full, so a new server has the drive of the deleted one
	if len(databases) == 1 {                  // the fake FPGA and a port are in no definition of the fake driver
		c.createWithPorts(alice, "mixed", c.cn2, c.createPorts(alice, genericPort, 1))
	}
	if len(databases) > 0 {
		c.create(alice, "vgpu", c.cn2)
	}
	c.verify()
	const vgpus = "SELECT h.uuid FROM attach_handles h JOIN extended_accelerator_requests ON h.id = attach_handle_id WHERE attach_type = 'MDEV'"
	before := c.column(vgpus)

	c.followRestorePage(databases)
	c.verify()
	testutil.Must(c.T, compareLists("bound vGPUs", c.column(vgpus), before))
	for _, s := range c.servers {
		if s.host != nil {
			c.hardReboot(s, s.owner)
		}
	}
	c.verify()
	c.expectCleanAudit()
}

func (c cloud) followRestorePage(databases []string) {
	commands, config := c.readBackupPage("Restore")
	var loadedAt string
	for _, command := range commands {
		switch args := strings.Fields(command); {
		case command == "systemctl stop go-cyborg-api go-cyborg-conductor":
			c.stopDaemon("api")
			c.stopDaemon("conductor")
		case command == "systemctl start go-cyborg-conductor":
			c.startConductor(config)
		case command == "systemctl restart go-cyborg-conductor":
			c.startConductor("")
		case command == "systemctl start go-cyborg-api":
			c.startAPI("")
		case command == "systemctl restart go-cyborg-agent":
			c.startAgent(c.cn1)
			c.startAgent(c.cn2)
		case args[0] == "mariadb":
			c.loadBackups(command, databases)
			loadedAt = c.column("SELECT UTC_TIMESTAMP()")[0]
		case args[0] == "cyborg-dbsync":
			c.mustRun(runDBSync, "cyborg.conf", args[1:]...)
		case command == "cyborg-manage host list":
			c.eventually("every host has reported", func() error {
				return compareLists("hosts", c.column("SELECT hostname FROM go_cyborg_hosts WHERE reported_at >= ?", loadedAt), []string{"cn1", "cn2"})
			})
			c.expectText(c.manage(args[1:]...), "cn1", "cn2")
			if len(databases) == 0 {
				c.createLostProfiles()
			}
			c.expectUnrestoredServersAreNamed()
		case command == "cyborg-manage audit --ask-hosts":
			c.runAuditRemedies()
		case args[0] == "cyborg-manage":
			c.manage(args[1:]...)
		default:
			c.T.Fatalf("the test cannot run %q", command)
		}
		c.verifySafety()
	}
}

func (c cloud) loadBackups(command string, databases []string) {
	if len(databases) == 0 {
		c.runSQLCommand("mariadb -e 'DROP DATABASE cyborg; CREATE DATABASE cyborg CHARACTER SET utf8mb3'", "cyborg")
	}
	for _, database := range databases {
		c.runSQLCommand(command, database)
	}
}

func (c cloud) createLostProfiles() {
	_, rule := c.readBackupPage("Create lost device profiles")
	c.Write("recovery.yaml", rule)
	c.startAPI("[oslo_policy]\npolicy_file = " + c.File("recovery.yaml") + "\n")
	defer c.stopDaemon("api")
	c.createProfiles()
	status, response := c.callCyborgAsNova(admin, http.MethodPost, "/accelerator_requests", object{"device_profile_name": "pci"})
	testutil.Must(c.T, errorUnless(status == http.StatusForbidden, "Nova's request for an ARQ: %d %v, want 403", status, response))
	for _, method := range []string{http.MethodGet, http.MethodDelete} { // as for a start and a deletion
		status, response = c.callCyborgAsNova(admin, method, "/accelerator_requests?instance="+c.servers[0].id, nil)
		testutil.Must(c.T, errorUnless(status == http.StatusForbidden, "Nova's %s of a server's ARQs: %d %v, want 403", method, status, response))
	}
}

func (c cloud) readAudit() (report audit.Report) {
	c.T.Helper()
	_, output := c.runCommand(manage.Tool{}.Main, "cyborg.conf", "audit", "--settle", "0", "--ask-hosts", "--json")
	err := json.NewDecoder(strings.NewReader(output)).Decode(&report)
	testutil.Must(c.T, errorUnless(err == nil && len(report.Missing) == 0, "audit: %v: %s", err, output))
	return report
}

func (c cloud) expectUnrestoredServersAreNamed() {
	named := strings.Join(c.readAudit().ListUnrestored(), " ")
	for _, s := range c.servers[2:] { // those that were placed after the backup
		c.expectText(named, s.id)
	}
}

func (c cloud) runAuditRemedies() {
	c.eventually("the audit is clean", func() error {
		findings := c.readAudit().Findings
		if len(findings) == 0 {
			return nil
		}
		for _, command := range findings[0].Commands {
			if consumer, ok := strings.CutPrefix(command, "openstack resource provider allocation delete "); ok {
				c.deleteAllocation(consumer)
			} else {
				c.manage(strings.Fields(command)[1:]...)
			}
		}
		return errorUnless(false, "findings: %+v", findings)
	})
}
