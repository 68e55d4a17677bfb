package ovo

import (
	"context"
	"encoding/json"
)

// Manifest maps class names to the versions that a peer supports.
type Manifest map[string]string

// Namespace identifies a project in its primitives. It holds the prefix of the envelope keys ("cyborg_object" in
// "cyborg_object.name") and the value of the namespace key.
type Namespace struct {
	Prefix  string // prefix of the JSON keys (Python's OBJ_SERIAL_NAMESPACE)
	Project string // value of the namespace key (Python's OBJ_PROJECT_NAMESPACE)
}

// DefaultNamespace returns the default namespace of oslo.versionedobjects.
func DefaultNamespace() Namespace {
	return Namespace{Prefix: "versioned_object", Project: "versionedobjects"}
}

// Indirection sends remotable calls to the service that runs them. This package encodes the arguments and decodes the
// results; an implementation only transports them and returns the peer's errors unchanged. There is no fallback to
// legacy calls if the peer does not support an operation.
type Indirection interface {
	// ObjectClassActionVersions calls a class method and returns its result, with objects converted to the manifest's
	// versions.
	ObjectClassActionVersions(ctx context.Context, object, method string, versions Manifest, args, kwargs json.RawMessage) (json.RawMessage, error)
	// ObjectAction calls an instance method and returns [updates, result].
	ObjectAction(ctx context.Context, object json.RawMessage, method string, args, kwargs json.RawMessage) (json.RawMessage, error)
	// ObjectBackportVersions converts an object that is too new for the caller to the manifest's versions.
	ObjectBackportVersions(ctx context.Context, object json.RawMessage, versions Manifest) (json.RawMessage, error)
}
