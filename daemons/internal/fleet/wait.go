package fleet

import (
	"regexp"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/internal/erasepolicy"
)

// waitCause is the reason why a cleanup is delayed. Conductors and agents of all releases store it as text, which only the
// methods of this type interpret.
type waitCause string

var waitingInstance = regexp.MustCompile(`waiting for instance ([0-9a-fA-F-]{36}):`)

// findInstance returns the instance for which the cleanup waits, or "".
func (c waitCause) findInstance() string {
	if match := waitingInstance.FindStringSubmatch(string(c)); match != nil {
		return match[1]
	}
	return ""
}

func (c waitCause) isAnyOf(reasons ...erasepolicy.Reason) bool {
	return slices.ContainsFunc(reasons, func(r erasepolicy.Reason) bool { return c.contains(string(r)) })
}

// isUseByGuest reports whether a guest has the device, one of its virtual functions or a conflicting function.
func (c waitCause) isUseByGuest() bool {
	return c.contains("its libvirt definition names ") || c.contains("it conflicts with ")
}

func (c waitCause) allowsDiscarding() bool { return c.contains("give up the data") }

func (c waitCause) allowsRestoring() bool { return c.contains("arq restore") }

func (c waitCause) contains(phrase string) bool { return strings.Contains(string(c), phrase) }
