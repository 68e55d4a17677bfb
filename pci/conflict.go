package pci

import "slices"

// Use is an actual or planned assignment of a PCI function to a guest.
type Use struct {
	Address Address
	// Mediated means that the guest gets a mediated device of the function instead of the function itself.
	Mediated bool
	// Instance identifies the guest. The empty string differs from every instance, including itself. It stands for an
	// unknown or future guest, or for the host while it cleans the function.
	Instance string
}

// Conflict is the reason why two uses exclude each other. The zero value means that they do not.
type Conflict string

// The kinds of conflicts.
const (
	// ConflictFunction: a function that is assigned whole cannot be assigned again or provide mediated devices.
	ConflictFunction Conflict = "same function"
	// ConflictParent: a physical function that is assigned whole excludes its virtual functions and their mediated
	// devices, even within one instance.
	ConflictParent Conflict = "physical function and its virtual function"
	// ConflictGroup: the functions of an IOMMU group go to at most one instance. Mediated devices have their own groups.
	ConflictGroup Conflict = "same IOMMU group"
)

// Conflict returns the reason why a and b exclude each other, or "". The order of a and b does not matter.
func (t Topology) Conflict(a, b Use) Conflict {
	switch {
	case a.Mediated && b.Mediated:
		return ""
	case a.Address == b.Address:
		return ConflictFunction
	case t.takesParentOf(a, b), t.takesParentOf(b, a):
		return ConflictParent
	case a.Mediated, b.Mediated, a.Instance != "" && a.Instance == b.Instance:
		return ""
	case t.listsInGroup(a.Address, b.Address), t.listsInGroup(b.Address, a.Address):
		return ConflictGroup
	}
	return ""
}

// FirstConflict returns the index of the first use in others that excludes u, and the reason. It returns -1 and "" if
// there is none.
func (t Topology) FirstConflict(u Use, others []Use) (int, Conflict) {
	for i, other := range others {
		if conflict := t.Conflict(u, other); conflict != "" {
			return i, conflict
		}
	}
	return -1, ""
}

func (t Topology) takesParentOf(a, b Use) bool {
	parent, ok := t.Parent(b.Address)
	return ok && !a.Mediated && parent == a.Address
}

func (t Topology) listsInGroup(a, member Address) bool {
	_, found := slices.BinarySearchFunc(t.functions[a].group, member, Address.Compare)
	return found
}
