package cluster

// Verb is an operation that an administrator requests for a service, a node or the whole cluster. Each
// verb corresponds to a clusvcadm option (docs/dev/rhcs/clusvcadm.md, "Options").
type Verb string

const (
	Enable     Verb = "enable"
	Disable    Verb = "disable"
	Stop       Verb = "stop"
	Relocate   Verb = "relocate"
	Migrate    Verb = "migrate"
	Restart    Verb = "restart"
	Freeze     Verb = "freeze"
	Unfreeze   Verb = "unfreeze"
	Convalesce Verb = "convalesce"
	Lock       Verb = "lock"    // applies to the whole cluster
	Unlock     Verb = "unlock"  // applies to the whole cluster
	Drain      Verb = "drain"   // moves all services off a node and prevents starts on it
	Undrain    Verb = "undrain" // returns a node to service; its services move back

	MaintenanceOn  Verb = "maintenance-on"
	MaintenanceOff Verb = "maintenance-off"
	Rebalance      Verb = "rebalance"

	Reset    Verb = "reset"
	ForceOff Verb = "force-off"
	Pause    Verb = "pause"
	Resume   Verb = "resume"
)

// Scope is the kind of object that a verb acts on.
type Scope int

// The scopes of verbs.
const (
	ServiceScope Scope = iota + 1
	NodeScope
	ClusterScope
)

// VerbInfo describes a verb to the front ends: clusvcadm, luci and the scenario language.
type VerbInfo struct {
	Verb   Verb
	Scope  Scope
	Option string // the clusvcadm option
	Target bool   // the verb accepts a destination node for the service
	Help   string
}

// Verbs lists every verb. Each front end has a test that it offers all of them.
var Verbs = []VerbInfo{
	{Enable, ServiceScope, "-e", true, "Starts the service and keeps it running."},
	{Disable, ServiceScope, "-d", false, "Stops the service until it is enabled again."},
	{Stop, ServiceScope, "-s", false, "Stops the service until a node joins or leaves, or cluster.conf changes."},
	{Restart, ServiceScope, "-R", false, "Stops the service and starts it on the same node."},
	{Relocate, ServiceScope, "-r", true, "Stops the service and starts it on another node."},
	{Migrate, ServiceScope, "-M", true, "Live-migrates the VM to another node."},
	{Freeze, ServiceScope, "-Z", false, "Suspends monitoring and failover of the service."},
	{Unfreeze, ServiceScope, "-U", false, "Resumes monitoring and failover of the service."},
	{Convalesce, ServiceScope, "-c", false, "Restarts the failed non-critical resources of the service."},
	{Pause, ServiceScope, "--pause", false, "Halts the guest's CPUs until it is resumed. It keeps its memory."},
	{Resume, ServiceScope, "--resume", false, "Lets a paused guest continue."},
	{Reset, ServiceScope, "--reset", false, "Reboots the guest without a shutdown. Unsaved data is lost."},
	{ForceOff, ServiceScope, "--force-off", false, "Powers the guest off without a shutdown, and disables the VM. Unsaved data is lost."},
	{Drain, NodeScope, "--drain", false, "Moves all services off the node and keeps new ones from starting on it."},
	{Undrain, NodeScope, "--undrain", false, "Returns the node to service. Services that prefer it move back."},
	{Rebalance, ClusterScope, "--rebalance", false, "Live-migrates VMs to even out memory and to resolve anti-affinity violations."},
	{Lock, ClusterScope, "-l", false, "Prevents service starts, including failover. Running services keep running. Fencing remains active."},
	{Unlock, ClusterScope, "-u", false, "Allows services to start and recover again."},
	{MaintenanceOn, ClusterScope, "--maintenance on", false, "Suspends fencing and recovery for work on the network. Services keep running, even without quorum."},
	{MaintenanceOff, ClusterScope, "--maintenance off", false, "Probes all nodes, fences missing ones and resumes recovery."},
}

// ControlsGuest reports whether the verb is one of the virtual buttons of a VM.
func (v Verb) ControlsGuest() bool { return v == Reset || v == ForceOff || v == Pause || v == Resume }

// Info returns the row of v in Verbs, or the zero value for an unknown verb.
func (v Verb) Info() VerbInfo {
	for _, info := range Verbs {
		if info.Verb == v {
			return info
		}
	}
	return VerbInfo{}
}

// VerbOfOption returns the verb of a clusvcadm option such as "-e", or "" if it has none.
func VerbOfOption(option string) Verb {
	for _, info := range Verbs {
		if info.Option == option {
			return info.Verb
		}
	}
	return ""
}
