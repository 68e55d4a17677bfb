package reconcile

import (
	"slices"

	"github.com/go-cyborg/cyborg/arq"
)

// hasChangedKind reports whether a held handle is of a kind that the deployable no longer has, such as an mdev of a card
// that now has another vGPU type or is passed through whole. It records the problem.
func (c *change) hasChangedKind(p, q *Deployable, m handleMatch) bool {
	for _, h := range slices.Concat(m.missing...) {
		if !h.Held() || len(q.Handles) == 0 || checkReadable(h) != nil {
			continue
		}
		kind := handleKind(h)
		if !slices.ContainsFunc(q.Handles, func(reported Handle) bool { return handleKind(&reported) == kind }) {
			c.heldProblem(p, h, "attach_type", kind, handleKind(&q.Handles[0]))
			return true
		}
	}
	return false
}

// handleKind returns the attach type and, for a mediated device, its type.
func handleKind(h *Handle) string {
	if info, err := arq.ParseHandleInfo(h.Info); err == nil && h.Type == arq.HandleMDEV {
		if asked, err := info.Text("asked_type"); err == nil {
			return string(h.Type) + " " + asked
		}
	}
	return string(h.Type)
}

// isChangeUnderGuest reports whether a problem leaves a deployable stored with a configuration that the host no longer has.
func isChangeUnderGuest(p Problem) bool {
	return p.Reason == ReasonClassHeld || p.Reason == ReasonHandleHeld
}
