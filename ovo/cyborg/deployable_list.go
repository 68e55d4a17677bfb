package cyborg

import (
	"context"

	"github.com/go-cyborg/cyborg/ovo"
)

// DeployableList is a list of deployables.
//
// Version 1.0 has the method get_by_hostname. Its members are Deployable objects of version 1.1.
type DeployableList struct {
	ovo.List[Deployable]
	Object
}

// DeployableLists holds the remotable methods of [DeployableList].
type DeployableLists struct {
	// GetByHostname returns the deployables of the devices of one compute host. It has no side effects.
	GetByHostname func(ctx context.Context, hostname string) (*DeployableList, error) `ovo:"get_by_hostname(cls, context, hostname)" reads:"only"`
}

func localDeployableLists(db DeployableReader) DeployableLists {
	return DeployableLists{GetByHostname: func(ctx context.Context, hostname string) (*DeployableList, error) {
		rows, err := db.DeployablesByHostname(ctx, hostname)
		if err != nil {
			return nil, err
		}
		return ovo.ListOf[DeployableList](fromRows(rows, deployableFromRow)), nil
	}}
}

func deployableListClass() *ovo.Class {
	return ovo.NewClass[DeployableList](NameDeployableList,
		ovo.History{ovo.V("1.0", ovo.Part("objects", "1.1"))}, ovo.Methods[DeployableLists]())
}
