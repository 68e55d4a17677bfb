package standalone

import (
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/rpc"
)

func (s *Services) newClient(t rpc.Transport) *rpc.Client {
	return rpc.NewClient(t, rpc.ClientConfig{
		Serializer: s.wire, Exceptions: cyborgrpc.Exceptions(), Logger: s.log,
		Observe: s.cfg.Metrics.Observe, Interceptors: s.cfg.Metrics.Client(),
	})
}

func (s *Services) conductorAPI(client *rpc.Client, limits cyborgrpc.Limits) (*cyborgrpc.ConductorAPI, error) {
	return cyborgrpc.NewConductorAPI(client, s.wire, applyWrapper(s.cfg.Seams.Limits, limits))
}

// Objects returns remotable methods that call the conductor over t, under the given version caps. The caller must close
// the client.
func (s *Services) Objects(t rpc.Transport, limits cyborgrpc.Limits) (cyborg.Objects, *rpc.Client, error) {
	client := s.newClient(t)
	conductor, err := s.conductorAPI(client, limits)
	if err != nil {
		return cyborg.Objects{}, nil, err
	}
	objects, err := cyborg.Remote(s.registry, conductor.Indirection())
	return applyWrapper(s.cfg.Seams.Objects, objects), client, err
}
