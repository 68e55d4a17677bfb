package remedy

// Task is a kind of work that no command does.
type Task string

// The physical tasks.
const (
	RestoreDevice Task = "restore_device" // make the same device work again in its place
	FitDevice     Task = "fit_device"     // install a new device in the place of a failed one
	ProvideSpare  Task = "provide_spare"  // like FitDevice, unless the host has a suitable free device
	RemoveDevice  Task = "remove_device"  // take a broken device out, or exclude it
	LocateDevices Task = "locate_devices" // find the current addresses of devices
	CleanDevice   Task = "clean_device"   // clean a device without Cyborg
)

// ConfigureServices is the task of changing the configuration of the conductors and APIs.
const ConfigureServices Task = "configure_services"

// The tasks on hosts and services.
const (
	ConfigureHost  Task = "configure_host"  // change a kernel driver, or a setting of the kernel or the firmware
	ConfigureNova  Task = "configure_nova"  // change the configuration of nova-compute
	CorrectRule    Task = "correct_rule"    // change the agent's configuration
	RegroupSet     Task = "regroup_set"     // make a set's rule fit the members that remain
	StartAgent     Task = "start_agent"     // make the agent run and reach the conductors
	StopAgent      Task = "stop_agent"      // stop the agent of a machine that has the wrong name
	RestoreService Task = "restore_service" // make Placement, Nova or the database work
	RemoveCause    Task = "remove_cause"    // act on the cause that the problem or a log names
	AdoptDrive     Task = "adopt_drive"     // follow the instruction of a custom agent for erasing a drive that holds data
	RemoveGuest    Task = "remove_guest"    // remove a guest's libvirt definition
	ReturnData     Task = "return_data"     // copy a drive, and give the copy to the owner of its server
	AwaitHolders   Task = "await_holders"   // let the servers run until their owners end them
	AwaitNova      Task = "await_nova"      // let Nova finish an operation on a server
	FollowAudit    Task = "follow_audit"    // run the commands that the step's audit prints
)

// SpareState says whether a host has devices to give in place of failed ones.
type SpareState string

// The values of [SpareState].
const (
	SpareUnknown     SpareState = "unknown"
	SpareAvailable   SpareState = "available"
	SpareTooFew      SpareState = "too_few"      // not for all failed devices of the host
	SpareNewHardware SpareState = "new_hardware" // none, but the failed device's place has new hardware
	SpareNone        SpareState = "none"
)

// Condition is a fact that only the operator can confirm. It completes a sentence that begins with "if".
type Condition string

// Always is the condition of a way that needs no confirmation.
const Always Condition = ""

// The conditions about devices.
const (
	DeviceIsGone            Condition = "the device is dead or gone for good"
	DeviceIsUnwanted        Condition = "the device is not to be used again"
	MemberIsExcluded        Condition = "you have excluded a member of the set for good"
	DeviceIsSame            Condition = "it is the same card"
	CardWasChanged          Condition = "you have put a new card into the slot"
	StateIsAcceptable       Condition = "you accept this state"
	DataIsExpendable        Condition = "the data on the device may be destroyed"
	DifferenceIsUnexplained Condition = "no server is being built and no reservation is intended"
	ReservationIsLeftOver   Condition = "no reservation is intended, the audit names no server, and the host has reported since any restore"
	MdevIsUnused            Condition = "no guest or other service uses these mediated devices"
	OperationHasEnded       Condition = "the operation has ended on the host"
)

// The conditions about servers.
const (
	ServerIsOnHost       Condition = "Nova shows the server on this host"
	ServerIsNotOnHost    Condition = "Nova does not show the server on this host"
	ServerHasReplacement Condition = "you have just replaced this device of the server"
	EvacuationHasFailed  Condition = "an evacuation of the server to this host has failed"
	ServerIsGone         Condition = "the server no longer exists"
	ServerIsNotInError   Condition = "Nova shows the server as ACTIVE or SHUTOFF"
	ServerIsExpendable   Condition = "the server is no longer needed"
	GuestIsUnwanted      Condition = "the guest is unwanted"
)

// The conditions about hosts.
const (
	HostIsGone         Condition = "the host is decommissioned"
	HostWasRenamed     Condition = "the other name is this host's former one"
	AgentIsPython      Condition = "the agent is a Python agent and no card has moved"
	MachineIsImpostor  Condition = "this machine has a copy of another host's configuration"
	MachineRunsServers Condition = "this machine is the one that now runs the host's servers"
)
