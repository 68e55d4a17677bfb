package cyborg

import (
	"time"

	"github.com/go-cyborg/cyborg/ovo"
)

// Object holds the fields that every Cyborg object has. They come last on the wire, as inherited fields do.
type Object struct {
	ovo.Base
	CreatedAt ovo.Null[time.Time] `ovo:"created_at"` // null until the row is inserted
	UpdatedAt ovo.Null[time.Time] `ovo:"updated_at"` // null until the row is first updated
}

// storedTimes returns the base fields for an object loaded from a row.
func storedTimes(created, updated *time.Time) Object {
	return Object{CreatedAt: ovo.NullStored(created), UpdatedAt: ovo.NullStored(updated)}
}
