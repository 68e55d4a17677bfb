package cyborg

import (
	"context"

	"github.com/go-cyborg/cyborg/ovo"
)

// ControlpathIDList is a list of control paths.
//
// Version 1.0 has the method get_by_hostname. Its members are ControlpathID objects of version 1.1.
type ControlpathIDList struct {
	ovo.List[ControlpathID]
	Object
}

// ControlpathIDLists holds the remotable methods of [ControlpathIDList].
type ControlpathIDLists struct {
	// GetByHostname returns the control paths of the devices of one compute host. It has no side effects.
	GetByHostname func(ctx context.Context, hostname string) (*ControlpathIDList, error) `ovo:"get_by_hostname(cls, context, hostname)" reads:"only"`
}

func localControlpathIDLists(db ControlpathIDReader) ControlpathIDLists {
	return ControlpathIDLists{GetByHostname: func(ctx context.Context, hostname string) (*ControlpathIDList, error) {
		rows, err := db.ControlpathIDsByHostname(ctx, hostname)
		if err != nil {
			return nil, err
		}
		return ovo.ListOf[ControlpathIDList](fromRows(rows, controlpathIDFromRow)), nil
	}}
}

func controlpathIDListClass() *ovo.Class {
	return ovo.NewClass[ControlpathIDList](NameControlpathIDList,
		ovo.History{ovo.V("1.0", ovo.Part("objects", "1.1"))}, ovo.Methods[ControlpathIDLists]())
}
