package api

import (
	"context"
	"fmt"
	"net/http"

	"github.com/go-cyborg/cyborg/arq"
)

// HostGuard checks that an instance's ARQs are bound on the right host: the instance's current host, or the destination
// of a move.
type HostGuard interface {
	// Check returns an error only if the decision is [arq.AttachUnverified]. The error explains why verification
	// failed.
	Check(ctx context.Context, instance string, requests []arq.Request) (arq.AttachDecision, error)
}

// checkHost refuses to list an instance's ARQs if Nova could attach them on the wrong host. Silently omitting those
// ARQs would make Nova boot the guest with devices missing.
func (c *call) checkHost(instance string, rows []arq.Request) error {
	if c.HostGuard == nil {
		return nil
	}
	ctx := c.request.Context()
	decision, err := c.HostGuard.Check(ctx, instance, rows)
	remedy := "cyborg-manage arq restore " + instance
	switch decision {
	case arq.AttachAllowed:
		return nil
	case arq.AttachWrongHost:
		// Nova logs only the status of the response.
		c.Log.ErrorContext(ctx, "ARQ listing refused: the instance is not on the host of its ARQs", "instance", instance, "remedy", remedy)
		return refuse(http.StatusConflict, "The ARQs of instance %s are bound on a host that the instance is not on,"+
			" usually after a failed evacuation. An administrator must run: %s", instance, remedy)
	default:
		return &fault{status: http.StatusServiceUnavailable, err: err, text: fmt.Sprintf("Nova and Placement cannot confirm that instance %s"+
			" is on the host of its ARQs. Try again later. After a failed evacuation an administrator must run: %s", instance, remedy)}
	}
}
