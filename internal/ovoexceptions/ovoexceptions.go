// Package ovoexceptions maps the errors of package ovo to the exceptions that oslo.versionedobjects raises.
package ovoexceptions

import (
	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/rpc"
)

// Module is the Python module of the exceptions of oslo.versionedobjects.
const Module = "oslo_versionedobjects.exception"

// Table returns the rows for both directions.
func Table() rpc.Exceptions { return append(objectExceptions(), builtinExceptions()...) }

func objectExceptions() rpc.Exceptions {
	return rpc.Exceptions{
		rpc.MapException(Module, "UnsupportedObjectError",
			func(e *ovo.UnsupportedObjectError) map[string]any { return map[string]any{"objtype": e.Object} },
			func(r *rpc.RemoteError) *ovo.UnsupportedObjectError {
				return &ovo.UnsupportedObjectError{Object: stringKwarg(r, "objtype")}
			}),
		rpc.MapException(Module, "IncompatibleObjectVersion",
			func(e *ovo.IncompatibleVersionError) map[string]any {
				return map[string]any{"objname": e.Object, "objver": e.Got, "supported": e.Supported}
			},
			func(r *rpc.RemoteError) *ovo.IncompatibleVersionError {
				return &ovo.IncompatibleVersionError{Object: stringKwarg(r, "objname"), Got: stringKwarg(r, "objver"), Supported: stringKwarg(r, "supported")}
			}),
		rpc.MapException(Module, "InvalidTargetVersion",
			func(e *ovo.InvalidTargetError) map[string]any { return map[string]any{"version": e.Version} },
			func(r *rpc.RemoteError) *ovo.InvalidTargetError {
				return &ovo.InvalidTargetError{Version: stringKwarg(r, "version")}
			}),
		rpc.MapException(Module, "ObjectActionError",
			func(e *ovo.ActionError) map[string]any {
				return map[string]any{"action": e.Action, "reason": e.Reason}
			},
			func(r *rpc.RemoteError) *ovo.ActionError {
				return &ovo.ActionError{Action: stringKwarg(r, "action"), Reason: stringKwarg(r, "reason")}
			}),
		rpc.MapException(Module, "ReadOnlyFieldError",
			func(e *ovo.ReadOnlyError) map[string]any { return map[string]any{"field": e.Field} },
			func(r *rpc.RemoteError) *ovo.ReadOnlyError { return &ovo.ReadOnlyError{Field: stringKwarg(r, "field")} }),
	}
}

// builtinExceptions maps errors to generic Python exceptions. They come last so that more specific classes match first.
func builtinExceptions() rpc.Exceptions {
	return rpc.Exceptions{
		toBuiltin[*ovo.FieldError]("ValueError"), // first, because only the outer error names the field
		toBuiltin[*ovo.KeyError]("KeyError"),
		toBuiltin[*ovo.TypeError]("TypeError"),
		toBuiltin[*ovo.OverflowError]("OverflowError"),
		toBuiltin[*ovo.ValueError]("ValueError"),
		toBuiltin[*ovo.SyntaxError]("ValueError"),
		toBuiltin[*ovo.TextError]("ValueError"),
		toBuiltin[*ovo.DuplicateKeyError]("ValueError"),
	}
}

func toBuiltin[E error](class string) rpc.Exception {
	return rpc.MapException("builtins", class, func(E) map[string]any { return nil }, (func(*rpc.RemoteError) E)(nil))
}

func stringKwarg(r *rpc.RemoteError, key string) string {
	var s string
	r.Kwarg(key, &s)
	return s
}
