package status_test

import (
	"testing"

	statuscmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/status"
)

// TestServices: what a conductor would not start with, and a missing [nova] that it would serve without, fail the
// check.
func TestServices(t *testing.T) {
	t.Parallel()
	const check = "Services of the deployment"
	const placement = "[DEFAULT]\ntransport_url = rabbit://u:p@h/\n[placement]\nauth_type = none\nendpoint_override = http://p\n"
	newWorld(t, "").store(nil).want(check, statuscmd.Success, "SKIPPED", "trial")
	newWorld(t, placement).store(nil).want(check, statuscmd.Failure, "[nova] is missing")
	newWorld(t, placement+"[nova]\nauth_type = password\n").store(nil).want(check, statuscmd.Failure, "[nova] auth_url", "[nova] password")
	newWorld(t, placement+serveNova(t, 200, 200)).store(nil).want(check, statuscmd.Success, "configured")
	w := newWorld(t, placement+"[database]\nconnection =\n")
	w.want(check, statuscmd.Failure, "[database] connection is missing")
	w.want("Device state backfill", statuscmd.Failure, "[database] connection is missing")
}
