package hardware

import (
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

// tracked is a registered function during one call of [Register.Follow].
type tracked struct {
	old    Registration      // before the census
	device *reconcile.Device // stored at old.Address; nil if there is none
	card   *tracked          // the registered parent of a virtual function, or else the function itself

	match pci.Match
	found *Entry // the function or its replacement; nil unless match.IsPresent()

	isProtected bool // see the package comment
	isInUse     bool // the function or one of its virtual functions is held or awaits cleanup; implies isProtected
}

func (t *tracked) isVF() bool { return t.old.Parent != nil }

func (t *tracked) isAmbiguous() bool { return t.match.Result == pci.Ambiguous }

func (t *tracked) isKnownDrive() bool { return driveSerialOf(t.device) != "" }

// isSelectionKnown is false for a stored device without a recorded selection. Such a device predates the register, or belongs
// to a driver without rules.
func (t *tracked) isSelectionKnown() bool { return t.old.Selection.By != "" || t.device == nil }

// isReplacedCard reports whether a card is, or may be, a new one. A card with another serial number is new even if an
// operator has identified it.
func (t *tracked) isReplacedCard() bool {
	if t.found == nil || t.isVF() {
		return false
	}
	hasOtherSerial := t.old.Serial != "" && t.found.Serial != "" && t.old.Serial != t.found.Serial
	return t.match.Result == pci.Replaced || hasOtherSerial
}

// protect marks a function and its card as protected.
func (t *tracked) protect() {
	t.isProtected = true
	t.card.isProtected = true
	if t.device != nil && t.device.Held() {
		t.isInUse = true
		t.card.isInUse = true
	}
}

func isInUseOrDisabled(d *reconcile.Device) bool {
	return d != nil && (d.Held() || d.Status == reconcile.StatusMaintaining)
}
