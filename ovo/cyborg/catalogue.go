package cyborg

import "github.com/go-cyborg/cyborg/ovo"

// Namespace returns the namespace of all Cyborg objects.
func Namespace() ovo.Namespace { return ovo.Namespace{Prefix: "cyborg_object", Project: "cyborg"} }

// Classes returns the current (2027.1) classes in registration order.
func Classes() []*ovo.Class {
	return append(sharedClasses(),
		arqClass(), extARQClass(), fpgaExtARQClass(), attachHandleClass(),
		deviceListClass(), controlpathIDListClass(), deployableListClass(), attachHandleListClass(), deviceCleanupClass(),
		driveRecordClass(), hostFactClass(), ownerCheckClass())
}

// NewRegistry returns a registry of the current classes. An error indicates a bug in a class declaration. The registry
// is immutable and safe for concurrent use.
func NewRegistry() (*ovo.Registry, error) { return ovo.NewRegistry(Namespace(), Classes()...) }

// sharedClasses returns the classes that have not changed since 17.0.0. Both catalogues use these declarations and
// their Go types, so a change here would also change [Release17].
func sharedClasses() []*ovo.Class {
	return []*ovo.Class{
		attributeClass(), controlpathIDClass(), deployableClass(), deviceClass(), deviceProfileClass(),
		driverAttachHandleClass(), driverAttributeClass(), driverControlPathIDClass(),
		driverDeployableClass(), driverDeviceClass(),
	}
}
