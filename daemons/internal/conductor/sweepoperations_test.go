package conductor_test

import (
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/nova"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
)

// An abandoned bind fails and Nova is notified. A bind is abandoned when its lease has expired by the database's clock;
// only binds started by Python conductors have no lease. Any mediated device is removed, and the request keeps its
// handle.
func TestSweepFailsStuckBind(t *testing.T) {
	t.Parallel()
	mdev := device(hostname, 0, 1)
	handle := mdev.DeployableList.Value()[0].AttachHandleList.Value()[0]
	handle.AttachType = ovo.Of("MDEV")
	handle.AttachInfo = ovo.Of(`{"asked_type": "nvidia-223", "bus": "01", "device": "00", "domain": "0000", "function": "0", "vgpu_mark": "a"}`)
	for name, tt := range map[string]struct {
		later  time.Duration
		device *cyborg.DriverDevice
		mark   string // state of the lease: asked, expired or none
		state  arq.State
		keeps  bool
	}{
		"running":              {time.Hour, nvmeDevice(0), "", arq.BindStarted, true},
		"nvme":                 {-time.Hour, nvmeDevice(0), "expired", arq.BindFailed, false},
		"mdev, not asked for":  {0, mdev, "expired", arq.BindFailed, false},
		"mdev, asked for":      {0, mdev, "asked, expired", arq.BindFailed, true},
		"of Python, young":     {80 * time.Second, nvmeDevice(0), "none", arq.BindStarted, true},
		"of Python":            {100 * time.Second, nvmeDevice(0), "none", arq.BindFailed, false},
		"of Python, with mdev": {100 * time.Second, mdev, "none", arq.BindFailed, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSweeper(t, tt.later, tt.device)
			q := s.begun(t, 0)
			if q.State != arq.BindStarted {
				t.Fatalf("the bind is %s", q.State)
			}
			asked := strings.Contains(tt.mark, "asked")
			if asked {
				if err := s.store.AskHost(t.Context(), store.Attempt(q)); err != nil {
					t.Fatal(err)
				}
			}
			switch {
			case tt.mark == "none":
				s.exec(t, "DELETE FROM quota_usages")
			case strings.Contains(tt.mark, "expired"):
				s.expire(t)
			}
			s.sweep(t)
			s.sweep(t)
			if removed := len(s.agents.calls) == 1 && strings.HasPrefix(s.agents.calls[0], "remove "); removed != asked {
				t.Errorf("agents were called: %v", s.agents.calls)
			}
			now, err := s.store.Request(t.Context(), q.UUID)
			if err != nil || now.State != tt.state || (now.Handle != nil) != tt.keeps {
				t.Errorf("%s, handle %v, %v", now.State, now.Handle, err)
			}
			want := ""
			if tt.state == arq.BindFailed {
				want = q.UUID + " " + nova.StatusFailed
			}
			if got := strings.Join(s.told(), ","); got != want {
				t.Errorf("Nova received %q, want %q", got, want)
			}
		})
	}
}
