package cyborg

import (
	"context"

	"github.com/go-cyborg/cyborg/ovo"
)

// AttachHandleList is a list of attach handles.
//
// Version 1.0 has the methods get_by_hostname and get_referenced_by_hostname. Its members are AttachHandle objects of
// version 1.1.
type AttachHandleList struct {
	ovo.List[AttachHandle]
	Object
}

// AttachHandleLists holds the remotable methods of [AttachHandleList].
type AttachHandleLists struct {
	// GetByHostname returns the attach handles of the deployables of one compute host. It has no side effects.
	GetByHostname func(ctx context.Context, hostname string) (*AttachHandleList, error) `ovo:"get_by_hostname(cls, context, hostname)" reads:"only"`
	// GetReferencedByHostname returns the host's attach handles that an ARQ references, whatever the ARQ's state. The
	// call has no side effects. A handle counts as allocated if it is referenced or its in_use flag is set.
	GetReferencedByHostname func(ctx context.Context, hostname string) (*AttachHandleList, error) `ovo:"get_referenced_by_hostname(cls, context, hostname)" reads:"only"`
}

func localAttachHandleLists(db AttachHandleReader) AttachHandleLists {
	return AttachHandleLists{
		GetByHostname: func(ctx context.Context, hostname string) (*AttachHandleList, error) {
			return attachHandleList(db.AttachHandlesByHostname(ctx, hostname))
		},
		GetReferencedByHostname: func(ctx context.Context, hostname string) (*AttachHandleList, error) {
			return attachHandleList(db.ReferencedAttachHandlesByHostname(ctx, hostname))
		},
	}
}

func attachHandleList(rows []AttachHandleRow, err error) (*AttachHandleList, error) {
	if err != nil {
		return nil, err
	}
	return ovo.ListOf[AttachHandleList](fromRows(rows, attachHandleFromRow)), nil
}

func attachHandleListClass() *ovo.Class {
	return ovo.NewClass[AttachHandleList](NameAttachHandleList,
		ovo.History{ovo.V("1.0", ovo.Part("objects", "1.1"))}, ovo.Methods[AttachHandleLists]())
}
