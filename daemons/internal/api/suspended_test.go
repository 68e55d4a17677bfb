package api

import (
	"io/fs"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/api/policy"
)

func TestSuspendedPolicyAllowsOnlyARQDeletionByServices(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{Authenticator: recordedPersonas(nil)}, policy.Config{})
	nova := []string{"X-Auth-Token", "demo", "X-Service-Token", "nova"}
	id := w.newRequest(t, nova...)
	path := "/v2/accelerator_requests/" + id
	w.must(t, 202, "PATCH", "/v2/accelerator_requests", bindBody(id), nova...)
	w.Policy.Suspend(fs.ErrPermission)
	w.must(t, 503, "GET", path, "", nova...)
	w.must(t, 503, "DELETE", path, "", "X-Auth-Token", "admin")
	w.must(t, 200, "GET", "/healthcheck", "")
	w.must(t, 204, "DELETE", path, "", nova...)

	restricted, err := policy.New([]policy.Rule{{Name: ruleDeleteARQ, Check: "!"}}, nil, policy.Config{})
	if err != nil {
		t.Fatal(err)
	}
	w.Policy.Replace(restricted)
	w.Policy.Suspend(fs.ErrPermission)
	w.must(t, 403, "DELETE", path, "", nova...)
}
