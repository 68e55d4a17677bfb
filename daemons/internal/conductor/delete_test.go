package conductor_test

import (
	"errors"
	"testing"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/teardown"
	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/rpc"
)

// The handle stays in use until the mediated device is removed. Both the API and the conductor retry the removal.
func TestDeleteSucceedsWhileAgentIsDown(t *testing.T) {
	t.Parallel()
	mdev := device(hostname, 0, 1)
	handle := mdev.DeployableList.Value()[0].AttachHandleList.Value()[0]
	handle.AttachType = ovo.Of("MDEV")
	handle.AttachInfo = ovo.Of(`{"asked_type": "nvidia-223", "bus": "01", "device": "00", "domain": "0000", "function": "0", "vgpu_mark": "a"}`)
	s := newSweeper(t, 0, mdev)
	begun := s.begun(t, 0)
	if _, err := s.store.Finish(t.Context(), begun, arq.Outcome{Event: arq.EventStepDone}); err != nil {
		t.Fatal(err)
	}
	s.agents.err = &rpc.TimeoutError{}
	if err := s.conductor.ARQDeleteByUUID(as(t, true, ""), []string{begun.UUID}); err != nil {
		t.Fatalf("ARQDeleteByUUID() = %v", err)
	}
	bind := func() error {
		made, err := s.store.CreateARQs(t.Context(), []arq.New{{ProfileName: "p"}})
		if err != nil {
			t.Fatal(err)
		}
		_, err = s.store.Begin(t.Context(), arq.Bind{
			UUID: made[0].UUID, Hostname: hostname, DeviceRPUUID: reconcile.ProviderUUID(crashName(0)), InstanceUUID: instance,
		})
		return err
	}
	var none *arq.NotFoundError
	if err := bind(); !errors.As(err, &none) || none.Resource != "AttachHandle" {
		t.Errorf("the next request while the mediated device is there: %v", err)
	}
	other := &teardown.Leaver{Store: s.store, Agents: s.agents}
	s.expire(t)
	if err := other.Sweep(t.Context()); err == nil {
		t.Error("nothing is wrong while the agent is away")
	}
	s.agents.err = nil
	s.expire(t)
	if err := other.Sweep(t.Context()); err != nil || len(s.agents.calls) != 3 {
		t.Errorf("Sweep() = %v, agents were called: %v", err, s.agents.calls)
	}
	if err := bind(); err != nil {
		t.Errorf("the next request afterwards: %v", err)
	}
}
