package cyborgrpc

import (
	"fmt"
	"slices"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/internal/ovoexceptions"
	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/rpc"
)

// Module is the module of Cyborg's own exception classes.
const Module = "cyborg.common.exception"

// builtinsModule is the module of Python's generic exception classes.
const builtinsModule = "builtins"

// Provisional exception classes that are not in any Cyborg release yet.
const (
	classAttachHandleStale = "AttachHandleStale"
	classDeviceCleanup     = "DeviceCleanupRefused"
)

// Exceptions is the table of the exceptions that Cyborg's services raise across RPC, in both directions.
// Cyborg's own classes carry the HTTP status in code. A class that is not in the table arrives as
// *[rpc.RemoteError].
func Exceptions() rpc.Exceptions {
	return slices.Concat(cyborgExceptions(), senderExceptions(), ovoexceptions.Table())
}

func cyborgExceptions() rpc.Exceptions {
	return rpc.Exceptions{
		rpc.MapException(Module, classAttachHandleStale,
			func(e *cyborg.StaleHandleError) map[string]any {
				return map[string]any{"uuid": e.UUID, "field": e.Field, "code": 409}
			},
			func(r *rpc.RemoteError) *cyborg.StaleHandleError {
				return &cyborg.StaleHandleError{UUID: stringKwarg(r, "uuid"), Field: stringKwarg(r, "field")}
			}),
		rpc.MapException(Module, classDeviceCleanup,
			func(e *cyborg.CleanupError) map[string]any {
				return map[string]any{"uuid": e.UUID, "state": e.State, "reason": e.Reason, "code": 409}
			},
			func(r *rpc.RemoteError) *cyborg.CleanupError {
				return &cyborg.CleanupError{UUID: stringKwarg(r, "uuid"), State: stringKwarg(r, "state"), Reason: stringKwarg(r, "reason")}
			}),
		rpc.MapException(Module, "ResourceNotFound",
			func(e *cyborg.HandleNotFoundError) map[string]any {
				return notFoundKwargs(&arq.NotFoundError{Resource: "AttachHandle", Msg: "with uuid=" + e.UUID})
			}, (func(*rpc.RemoteError) *cyborg.HandleNotFoundError)(nil)),
		rpc.MapException(Module, "ResourceNotFound", notFoundKwargs,
			func(r *rpc.RemoteError) *arq.NotFoundError {
				return &arq.NotFoundError{Resource: stringKwarg(r, "resource"), Msg: stringKwarg(r, "msg")}
			}),
		rpc.MapException(Module, "PlacementResourceProviderNotFound",
			func(e *reconcile.NoRootError) map[string]any {
				return map[string]any{"resource_provider": e.Host, "code": 404}
			},
			func(r *rpc.RemoteError) *reconcile.NoRootError {
				return &reconcile.NoRootError{Host: stringKwarg(r, "resource_provider")}
			}),
		rpc.MapException(Module, "ARQBadState",
			func(e *arq.BadStateError) map[string]any {
				return map[string]any{"uuid": e.UUID, "state": e.Have, "expected": e.Want, "code": 500}
			}, badState),
		rpc.MapException(Module, "ObjectActionError",
			func(e *UnsupportedMethodError) map[string]any {
				return map[string]any{"action": e.Method, "reason": e.Reason, "code": 500}
			},
			func(r *rpc.RemoteError) *UnsupportedMethodError {
				return &UnsupportedMethodError{Method: stringKwarg(r, "action"), Reason: stringKwarg(r, "reason")}
			}),
		rpc.MapException(Module, "InvalidParameterValue",
			func(e *arq.GroupError) map[string]any {
				return map[string]any{"err": e.Error(), "code": 400}
			}, (func(*rpc.RemoteError) *arq.GroupError)(nil)),
		rpc.MapException(Module, "InvalidParameterValue",
			func(e *cyborg.InvalidArgumentError) map[string]any {
				return map[string]any{"err": e.Error(), "code": 400}
			}, (func(*rpc.RemoteError) *cyborg.InvalidArgumentError)(nil)),
	}
}

func stringKwarg(r *rpc.RemoteError, key string) string {
	var s string
	r.Kwarg(key, &s)
	return s
}

func badState(r *rpc.RemoteError) *arq.BadStateError {
	e := &arq.BadStateError{UUID: stringKwarg(r, "uuid"), Have: arq.State(stringKwarg(r, "state"))}
	r.Kwarg("expected", &e.Want)
	return e
}

func notFoundKwargs(e *arq.NotFoundError) map[string]any {
	return map[string]any{"resource": e.Resource, "msg": e.Msg, "code": 404}
}

// UnsupportedMethodError means that a class has no such remotable method. It is sent as a Cyborg exception, because
// NotImplementedError would make Python callers try a fallback.
type UnsupportedMethodError struct {
	Method string // Class.method
	Reason string
}

func (e *UnsupportedMethodError) Error() string {
	return fmt.Sprintf("Object action %s failed because: %s", e.Method, e.Reason)
}

// Unsupported converts a dispatcher's undeclared-method or not-implemented error to *[UnsupportedMethodError]. It
// returns all other errors unchanged, including wrapped ones. A wrapped error comes from inside a method, so it does
// not mean that the conductor needs an upgrade.
func Unsupported(method string, err error) error {
	switch err.(type) { //nolint:errorlint // wrapped errors must not match
	case *ovo.UndeclaredMethodError, *ovo.NotImplementedError:
		return &UnsupportedMethodError{Method: method, Reason: err.Error()}
	}
	return err
}
