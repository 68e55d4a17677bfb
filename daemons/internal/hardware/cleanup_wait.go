package hardware

// CleanupWait tells the conductor why the cleanup of a device stays blocked on its host.
type CleanupWait struct {
	Device string `json:"device_uuid"`
	Reason string `json:"reason"` // empty once the cleanup is no longer blocked
	// IsRefusal means that the reason is a conductor's answer. It does not replace one that a conductor has stored.
	IsRefusal bool `json:"refusal,omitempty"`
	// HasGuest means that a guest without an ARQ is defined with the card, or any guest with one of its virtual functions.
	HasGuest bool `json:"guest,omitempty"`
}
