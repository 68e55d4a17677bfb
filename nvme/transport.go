package nvme

import "context"

// Transport carries commands to one controller. It is used by one goroutine at a time.
//
// An error is a [*StatusError] if the drive failed the command and an [*UnknownOutcomeError] if the command may or may
// not have run. Any other error means that it did not run; if that error has a Temporary method that returns true, the
// command is retried. The context is checked before a command starts; a started command cannot be interrupted.
type Transport interface {
	// Admin sends an admin command; buf receives or provides its data and may be nil. A command that fails
	// [Command.Validate] is not sent.
	Admin(ctx context.Context, c Command, buf []byte) error
	// Zero writes zeroes over length bytes of a namespace from offset, both multiples of the block size, and
	// flushes.
	Zero(ctx context.Context, namespace uint32, offset, length int64) error
	// ReadAt reads len(buf) bytes of a namespace from offset, both multiples of the block size, bypassing the host's
	// caches.
	ReadAt(ctx context.Context, namespace uint32, buf []byte, offset int64) error
	// Close releases the controller.
	Close() error
}

// Writer is an optional interface of a [Transport]. It lets an erase write canaries for its verification.
type Writer interface {
	// WriteAt writes len(buf) bytes to a namespace at offset, both multiples of the block size, and flushes.
	WriteAt(ctx context.Context, namespace uint32, buf []byte, offset int64) error
}

// Resulter is an optional interface of a [Transport]. Without it, features that a guest changed are not restored.
type Resulter interface {
	// AdminResult is like Admin but also returns dword 0 of the command's completion.
	AdminResult(ctx context.Context, c Command, buf []byte) (uint32, error)
}

// Unreserver is an optional interface of a [Transport]. Without it, a reservation left by a guest blocks the erase.
type Unreserver interface {
	// Unreserve clears all reservations on a namespace.
	Unreserve(ctx context.Context, namespace uint32) error
}

// Resetter is an optional interface of a [Transport]. It lets an erase reset the controller before verification, and
// once if the drive keeps refusing an erase command.
type Resetter interface {
	// Reset resets the controller and waits until it answers and its namespaces can be used.
	Reset(ctx context.Context) error
}

// Identifier is an optional interface of a [Host]. It lets an erase stop if the address belongs to a different drive.
type Identifier interface {
	// Serial returns the serial number of the drive at address, or "" if it is unknown.
	Serial(ctx context.Context, address string) (string, error)
}

// Host reports the users of a controller's namespaces and binds the controller to host drivers.
type Host interface {
	// Users describes each user of the controller at address, such as a mount, a volume or a guest. Empty means idle.
	Users(ctx context.Context, address string) ([]string, error)
	// Driver returns the host driver bound to address, or "" if there is none.
	Driver(ctx context.Context, address string) (string, error)
	// Bind binds address to driver ("" unbinds) and waits until that is done.
	Bind(ctx context.Context, address, driver string) error
}

// Port is another controller of the same drive in this host.
type Port struct {
	ID      uint16 // controller identifier (CNTLID)
	Address string // as passed to [Host.Users]
}

// PortLister is an optional interface of a [Host]. A caller can use it to fill [Options.Idle] for a dual-port drive.
// [Erase] then checks that those ports have no namespaces of their own. Before each destructive command, it also checks
// that they have no users.
//
// Never declare a port idle if it can be assigned to guests. The port could belong to a stopped guest, which
// [Host.Users] does not report.
type PortLister interface {
	// OtherPorts returns the other visible ports of the drive at address. Virtual functions are not ports.
	OtherPorts(ctx context.Context, address string) ([]Port, error)
}
