package hardware

import "time"

// CleanupCause tells the conductor whether a card that needs a cleanup may hold a tenant's data.
type CleanupCause struct {
	Device string `json:"device_uuid"`
	// IsPrecaution schedules the cleanup of an available card that has only been through a boot. Without it, a cleanup that was
	// scheduled that way becomes an ordinary one.
	IsPrecaution bool `json:"precaution,omitempty"`
}

// PrecautionTime returns the updated_at of a card's attach handles while its cleanup is a precaution. It is a stored format.
func PrecautionTime() time.Time { return time.Date(1970, time.July, 1, 0, 0, 0, 0, time.UTC) }
