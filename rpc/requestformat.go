package rpc

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"

	"github.com/go-cyborg/cyborg/internal/redact"
)

// maskedContext is a [RequestContext] without its secrets and methods.
type maskedContext RequestContext

func (c RequestContext) mask() maskedContext {
	c.AuthToken = redact.Hide(c.AuthToken)
	c.Extra = maps.Clone(c.Extra)
	for key := range c.Extra { // services put credentials under keys of their own, such as auth_token_info
		c.Extra[key] = json.RawMessage(`"` + redact.Mask + `"`)
	}
	return maskedContext(c)
}

// String formats the context without AuthToken and the values of Extra.
func (c RequestContext) String() string { return fmt.Sprintf("%+v", c.mask()) }

// GoString is like String, for the verb %#v.
func (c RequestContext) GoString() string { return redact.GoString("rpc.RequestContext", c.mask()) }

// LogValue is like String, for package slog. Log the context as an attribute of its own: a JSON handler encodes an
// enclosing struct, slice or map with encoding/json, which keeps the token.
func (c RequestContext) LogValue() slog.Value { return slog.AnyValue(c.mask()) }
