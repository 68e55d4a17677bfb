package api

import (
	"context"
	"io/fs"
	"testing"
	"testing/synctest"

	"github.com/go-cyborg/cyborg/daemons/internal/api/policy"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
)

func TestSuspendedPolicyIsNotReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var enforcer policy.Enforcer
		enforcer.Suspend(fs.ErrPermission)
		p := &service.Process{Readiness: service.NewReadiness(nil)}
		h := newHealth(p, func(context.Context) error { return nil }, func() error { return nil }, enforcer.Err)
		go func() { _ = h.run(t.Context()) }()
		synctest.Wait()
		if got := p.Readiness.Reasons(); len(got) != 1 || got[0].Reason != "cannot load the policy: permission denied" {
			t.Errorf("reasons %v", got)
		}
	})
}
