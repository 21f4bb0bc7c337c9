package cluster

import "strings"

// State is a service's state, with the numbers that clustat -x prints and
// clustat -s returns (docs/dev/rhcs/rgmanager.md, "States and transitions").
type State int

const (
	Stopped       State = 110 + iota // not running; a cluster event such as a node joining may start it
	Starting                         // being started on the owner
	Started                          // runs on the owner
	Stopping                         // being stopped on the owner
	Failed                           // failed to stop; only a disable clears this state
	Uninitialized                    // not evaluated yet
	Checking                         // never used by Fangnetz
	Recoverable                      // the service or its node failed; a stop or fencing is in progress
	Recovering                       // known to be stopped, about to be restarted
	Disabled                         // stopped until an administrator enables the service
	Migrating                        // RHEL 5 only
)

var stateNames = [...]string{"stopped", "starting", "started", "stopping", "failed", "uninitialized",
	"checking", "recoverable", "recovering", "disabled", "migrating"}

// String returns the name that clustat prints, or "Unknown" for an undefined state.
func (s State) String() string {
	if i := int(s - Stopped); i >= 0 && i < len(stateNames) {
		return stateNames[i]
	}
	return "Unknown"
}

// Freezable reports whether a service in this state can be frozen or released.
func (s State) Freezable() bool { return s == Stopped || s == Started || s == Disabled }

// Flags qualify a service's state.
type Flags uint32

const (
	Frozen  Flags = 1 << iota // clusvcadm -Z: monitoring and failover are suspended
	Partial                   // a non-critical resource is stopped
)

// Names returns the flags' names in bit order; a bit without a name is
// "Unknown".
func (f Flags) Names() []string {
	var names []string
	for i := range 32 {
		switch bit := Flags(1) << i; {
		case f&bit == 0:
		case bit == Frozen:
			names = append(names, "frozen")
		case bit == Partial:
			names = append(names, "partial")
		default:
			names = append(names, "Unknown")
		}
	}
	return names
}

func (f Flags) String() string { return strings.Join(f.Names(), ", ") }
