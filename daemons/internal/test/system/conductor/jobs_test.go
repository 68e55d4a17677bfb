package conductor_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/cmd/controlplane"
	"github.com/go-cyborg/cyborg/daemons/internal/conductor/conductortest"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/glance"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/nova"
	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
)

// bitstream is the image that the profile of [world.addFPGA] asks for.
const bitstream = "b5f0e0a0-0000-0000-0000-000000000001"

// images is an image service that finds every bitstream.
type images struct{}

func (images) ByID(_ context.Context, id string) (glance.Image, error) {
	return glance.Image{ID: id}, nil
}

func (images) ByFunction(context.Context, string) (glance.Image, error) {
	return glance.Image{}, errors.New("no image")
}

// addFPGA reports a deployable with four handles, and returns requests that need a bitstream.
func (w *world) addFPGA() (requests []string) {
	infos := []string{conductortest.FormatAddress("0"), conductortest.FormatAddress("1"), conductortest.FormatAddress("2"), conductortest.FormatAddress("3")}
	w.report(conductortest.NewDevice("4", "PCI", infos...))

	groups, err := cyborgrpc.GroupDicts([]arq.Group{{{Key: "resources:FPGA", Value: "1"}, {Key: "accel:bitstream_id", Value: bitstream}}})
	w.Must(err)

	p, err := w.remote.DeviceProfileCreate(conductortest.NewContext(w.T, true, ""), &cyborg.DeviceProfile{Name: ovo.Of("p"), Groups: ovo.Of(groups)})
	w.Must(err)

	for range 3 {
		made, err := w.Store.CreateARQs(w.Context(), []arq.New{{ProfileID: p.ID.Value()}})
		w.Must(err)
		requests = append(requests, made[0].UUID)
	}

	return requests
}

// bindAll binds requests in one patch, each to the deployable of the corresponding function.
func (w *world) bindAll(requests []string, functions ...string) error {
	w.Helper()

	var patches cyborgrpc.ARQPatches
	valid := map[string]cyborgrpc.ARQFields{}
	for i, function := range functions {
		patches = append(patches, binding(requests[i], function))
		valid[requests[i]] = fields(function)
	}

	return w.remote.ARQApplyPatch(conductortest.NewContext(w.T, true, ""), patches, valid)
}

func (w *world) states(requests []string) (out []arq.State) {
	w.Helper()
	for _, id := range requests {
		out = append(out, w.state(id))
	}
	return out
}

// The RPC reply does not wait for programming. Nova gets one notification with all committed states.
//
// A failed request frees its handle. A request that times out keeps its handle, because programming might still be
// running. A second request for the same card waits for the first, and fails if the first times out.
func TestProgrammingRunsAfterReply(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		program func(n int32, ctx context.Context) (bool, error)
		states  []arq.State
		keeps   int // handles still in use
	}{
		"all programmed":       {func(int32, context.Context) (bool, error) { return true, nil }, []arq.State{arq.Bound, arq.Bound, arq.Initial}, 2},
		"the driver could not": {func(int32, context.Context) (bool, error) { return false, nil }, []arq.State{arq.BindFailed, arq.BindFailed, arq.Initial}, 0},
		"out of time": {func(int32, context.Context) (bool, error) {
			time.Sleep(61 * time.Second)
			return false, context.DeadlineExceeded
		}, []arq.State{arq.BindFailed, arq.BindFailed, arq.Initial}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, setup{}, func(w *world) {
				requests := w.addFPGA()
				var calls atomic.Int32
				answered := make(chan struct{})
				w.agents.Programs = func(ctx context.Context) (bool, error) {
					<-answered
					return tt.program(calls.Add(1), ctx)
				}

				w.Must(w.bindAll(requests, "4", "4"))
				if diff := cmp.Diff([]arq.State{arq.BindStarted, arq.BindStarted, arq.Initial}, w.states(requests)); diff != "" {
					w.Error(diff)
				}
				if bodies := w.Nova.Notifications(); len(bodies) > 0 {
					w.Errorf("Nova received too early: %v", bodies)
				}

				close(answered)
				w.Pass(62 * time.Second)
				if diff := cmp.Diff(tt.states, w.states(requests)); diff != "" {
					w.Error(diff)
				}

				status := nova.StatusCompleted
				if tt.states[0] == arq.BindFailed {
					status = nova.StatusFailed
				}

				want := []nova.Body{{Events: []nova.Event{
					{Name: nova.EventName, ServerUUID: instance, Tag: requests[0], Status: status},
					{Name: nova.EventName, ServerUUID: instance, Tag: requests[1], Status: status},
				}}}

				if diff := cmp.Diff(want, w.Nova.Notifications()); diff != "" {
					w.Error(diff)
				}

				have := w.host.Inventory()
				held := 0
				for _, h := range have.Devices[0].Deployables[0].Handles {
					if h.Held() {
						held++
					}
					if h.Step != "" {
						defer w.releaseOperation(h.UUID)
					}
				}

				if held != tt.keeps {
					w.Errorf("%d handles are held, want %d", held, tt.keeps)
				}
				if programmed := have.Devices[0].Deployables[0].BitstreamID; (programmed != nil) != (tt.states[0] == arq.Bound) {
					w.Errorf("bitstream_id %v", programmed)
				}
			})
		})
	}
}

// A patch has three requests. The first is bound, the second is deleted, and the result of the third cannot be stored.
// Nova must still be notified of the first. A sweep later fails the third and sends its event.
func TestEventIsSentDespiteFailedSiblings(t *testing.T) {
	broken := &unfinishable{}
	run(t, setup{hooks: controlplane.Hooks{Store: broken.wrap}}, func(w *world) {
		requests := w.addFPGA()
		broken.uuid = requests[1]
		answered := make(chan struct{})
		w.agents.Programs = func(context.Context) (bool, error) { <-answered; return true, nil }
		w.Must(w.bindAll(requests, "4", "4", "4"))
		w.Must(w.remote.ARQDeleteByUUID(conductortest.NewContext(w.T, true, ""), requests[:1]))
		close(answered)
		w.Pass(time.Minute)
		if diff := cmp.Diff([]arq.State{arq.BindStarted, arq.Bound}, w.states(requests[1:])); diff != "" {
			w.Error(diff)
		}

		want := []nova.Body{{Events: []nova.Event{{Name: nova.EventName, ServerUUID: instance, Tag: requests[2], Status: nova.StatusCompleted}}}}
		if diff := cmp.Diff(want, w.Nova.Notifications()); diff != "" {
			w.Error(diff)
		}
	})
}

// All requests of the patch are gone before programming ends.
func TestDeletedARQsSendNoEvent(t *testing.T) {
	run(t, setup{}, func(w *world) {
		requests := w.addFPGA()
		answered := make(chan struct{})
		w.agents.Programs = func(context.Context) (bool, error) { <-answered; return true, nil }
		w.Must(w.bindAll(requests, "4"))
		w.Must(w.remote.ARQDeleteByUUID(conductortest.NewContext(w.T, true, ""), requests[:1]))
		close(answered)
		w.Pass(time.Minute)
		if bodies := w.Nova.Notifications(); len(bodies) > 0 {
			w.Errorf("Nova received %v", bodies)
		}
	})
}

// As in Cyborg 17, the earlier request is still programmed and bound, the caller gets the error, and Nova is not
// notified.
func TestProgrammingContinuesAfterLaterPatchFails(t *testing.T) {
	run(t, setup{}, func(w *world) {
		requests := w.addFPGA()
		w.agents.Programs = func(context.Context) (bool, error) { return true, nil }
		var missing *arq.NotFoundError
		if err := w.bindAll(requests, "4", "7", "4"); !errors.As(err, &missing) || missing.Resource != "Deployable" {
			w.Errorf("ARQApplyPatch() = %v, want no such deployable", err)
		}

		w.Pass(time.Minute)
		if diff := cmp.Diff([]arq.State{arq.Bound, arq.BindFailed, arq.Initial}, w.states(requests)); diff != "" {
			w.Error(diff)
		}
		if bodies := w.Nova.Notifications(); len(bodies) > 0 {
			w.Errorf("Nova received %v", bodies)
		}
	})
}

// The outcome of a canceled operation is unknown, so the request keeps its handle until it is unbound. Otherwise the
// next guest could get a handle whose mdev already exists.
func TestCanceledOperationKeepsHandle(t *testing.T) {
	run(t, setup{}, func(w *world) {
		w.report(reportedMdev(1))
		id := w.request(w.profile(), "mine")
		w.agents.Err = context.Canceled
		if err := w.bindAll([]string{id}, "4"); err == nil {
			w.Error("bound although the agent was not heard")
		}

		q, err := w.Store.Request(w.Context(), id)
		if err != nil || q.State != arq.BindFailed || q.Handle == nil {
			w.Errorf("%s with handle %v, %v", q.State, q.Handle, err)
		}
	})
}
