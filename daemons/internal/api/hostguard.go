package api

import (
	"context"
	"fmt"
	"net/http"

	"github.com/go-cyborg/cyborg/arq"
)

// HostGuard checks that an instance's ARQs are bound on the right host: the instance's current host, or the destination
// of a move. It also checks that their addresses still have their devices.
type HostGuard interface {
	// Check returns an error only if the decision is [arq.AttachUnverified] or [arq.AttachWrongDevice]. The error
	// explains the decision.
	Check(ctx context.Context, instance string, requests []arq.Request) (arq.AttachDecision, error)
}

// checkHost refuses to list an instance's ARQs if Nova could attach another device with them. Silently omitting those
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
	case arq.AttachWrongDevice:
		c.Log.ErrorContext(ctx, "ARQ listing refused: another device may be at the address of an ARQ", "instance", instance, "cause", err,
			"remedy", "cyborg-manage audit")
		return refuse(http.StatusConflict, "A device of instance %s is not at its PCI address any more."+
			" An administrator must run: cyborg-manage audit", instance)
	default:
		return &fault{status: http.StatusServiceUnavailable, err: err, text: fmt.Sprintf("Nova and Placement cannot confirm that instance %s"+
			" is on the host of its ARQs. Try again later. After a failed evacuation an administrator must run: %s", instance, remedy)}
	}
}
