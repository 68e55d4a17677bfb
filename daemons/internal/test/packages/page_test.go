//go:build packages

package packages

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

func readPage(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../../../docs/operator", page))
	testutil.Must(t, err)
	return string(text)
}

// readSection returns the text below a second-level heading.
func readSection(t *testing.T, page, heading string) string {
	t.Helper()
	_, rest, found := strings.Cut(readPage(t, page), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("%s has no section %q", page, heading)
	}
	section, _, _ := strings.Cut(rest, "\n## ")
	return section
}

// findBlocks returns the fenced blocks of a language, without the indentation of their list item. The count ensures that
// no block is left untested.
func findBlocks(t *testing.T, text, language string, count int) (blocks []string) {
	t.Helper()
	for _, match := range regexp.MustCompile("(?s)( *)```"+language+"(\n.*?)```").FindAllStringSubmatch(text, -1) {
		indent, block := match[1], match[2]
		block = strings.ReplaceAll(block, "\n"+indent, "\n")
		blocks = append(blocks, strings.TrimPrefix(block, "\n"))
	}
	if len(blocks) != count {
		t.Fatalf("the page has %d %s blocks here, but the test uses %d:\n%s", len(blocks), language, count, text)
	}
	return blocks
}

// pageScripts returns the sh code blocks of an operator page.
func pageScripts(t *testing.T, page string, count int) []string {
	t.Helper()
	return findBlocks(t, readPage(t, page), "sh", count)
}

// tolerateWarnings lets a script continue if the upgrade check exits with 1, which is a warning.
func tolerateWarnings(script string) string {
	return strings.ReplaceAll(script, "upgrade check\n", "upgrade check || [ $? = 1 ]\n")
}

// migrationPage holds the scripts and other blocks of migrate.md.
type migrationPage struct {
	prepare, upgradeDatabase                                string
	switchAPIs, switchConductors, switchAgents, checkResult string
	restoreAgents, restoreConductors, stamp, restoreAPIs    string
	removePython                                            string

	upgradeOutput, auditOutput, apiConfig string
}

func readMigrationPage(t *testing.T) migrationPage {
	t.Helper()
	const name = "migrate.md"
	rollback := findBlocks(t, readSection(t, name, "Roll back"), "sh", 4)
	total := len(rollback)
	join := func(heading string, count int) string {
		total += count
		return strings.Join(findBlocks(t, readSection(t, name, heading), "sh", count), "")
	}
	outputs := findBlocks(t, readPage(t, name), "text", 2)
	page := migrationPage{
		prepare:           join("Prepare", 1),
		upgradeDatabase:   tolerateWarnings(join("Upgrade the database", 3)),
		switchAPIs:        join("Switch the APIs", 3),
		switchConductors:  join("Switch the conductors", 2),
		switchAgents:      join("Switch the agents", 2),
		checkResult:       join("Check the result", 1),
		restoreAgents:     rollback[0],
		restoreConductors: rollback[1],
		stamp:             rollback[2],
		restoreAPIs:       rollback[3],
		removePython:      join("Remove the Python packages", 1),
		upgradeOutput:     outputs[0],
		auditOutput:       outputs[1],
		apiConfig:         findBlocks(t, readPage(t, name), "ini", 1)[0],
	}
	pageScripts(t, name, total) // fails if another section has commands
	return page
}

// readRollbackPreparation returns the commands of upgrade.md that precede a rollback to Python.
func readRollbackPreparation(t *testing.T) string {
	t.Helper()
	section := readSection(t, "upgrade.md", "Roll back to Cyborg 17")
	commands := regexp.MustCompile(`(?m)^ {4,}cyborg-.*\n`).FindAllString(section, -1)
	if len(commands) == 0 {
		t.Fatalf("the section has no commands:\n%s", section)
	}
	return tolerateWarnings(strings.Join(commands, ""))
}
