package hypervisor

import "libvirt.org/go/libvirt"

// stateNames and reasonNames hold what virsh domstate --reason prints,
// indexed by libvirt's numbers (virDomainState and the reasons of each).
var (
	stateNames = [...]string{"no state", "running", "idle", "paused", "in shutdown", "shut off", "crashed", "pmsuspended"}

	reasonNames = map[libvirt.DomainState][]string{
		libvirt.DOMAIN_RUNNING: {"unknown", "booted", "migrated", "restored", "from snapshot", "unpaused",
			"migration canceled", "save canceled", "event wakeup", "crashed", "post-copy", "post-copy failed"},
		libvirt.DOMAIN_PAUSED: {"unknown", "user", "migrating", "saving", "dumping", "I/O error", "watchdog", "from snapshot",
			"shutting down", "creating snapshot", "crashed", "starting up", "post-copy", "post-copy failed", "API error"},
		libvirt.DOMAIN_SHUTDOWN: {"unknown", "user"},
		libvirt.DOMAIN_SHUTOFF: {"unknown", "shutdown", "destroyed", "crashed", "migrated", "saved", "failed",
			"from snapshot", "daemon"},
		libvirt.DOMAIN_CRASHED: {"unknown", "panicked"},
	}
)

// stateName returns virsh's name for a state, or "no state" for an unknown value.
func stateName(s libvirt.DomainState) string {
	if i := int(s); i >= 0 && i < len(stateNames) {
		return stateNames[i]
	}
	return stateNames[0]
}

// reasonName returns virsh's name for the reason why a domain is in state s, or "unknown" for an unknown
// value.
func reasonName(s libvirt.DomainState, reason int) string {
	if words := reasonNames[s]; reason >= 0 && reason < len(words) {
		return words[reason]
	}
	return "unknown"
}

// stoppedReason returns virsh's name for the detail code of a libvirt "stopped" event. Those codes match the
// reasons of the state "shut off" but lack the leading "unknown", so they are lower by one.
func stoppedReason(detail int) string { return reasonName(libvirt.DOMAIN_SHUTOFF, detail+1) }
