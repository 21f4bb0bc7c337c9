package hypervisor

import (
	"fmt"

	"fangnetz/internal/model/cluster"
)

// Outcome describes where a VM is after a failed migration.
type Outcome int

const (
	// Uncertain means that the VM may be on either node, on both, or on neither. It must not be started
	// anywhere until an administrator or fencing has resolved that.
	Uncertain  Outcome = iota
	StillHere          // the VM is still on the source (exit status 150 of the RHCS vm agent)
	NotRunning         // the VM was not running on the source (exit status 7)
	NoVM               // libvirt on the source does not know the VM
)

func (o Outcome) String() string {
	switch o {
	case StillHere:
		return "still on the source"
	case NotRunning:
		return "not running"
	case NoVM:
		return "no such VM"
	}
	return "uncertain"
}

// MigrateError is the error of a migration (docs/dev/rhcs/rgmanager.md, "Virtual machines:
// actions").
type MigrateError struct {
	VM      string
	Node    string // the target
	Outcome Outcome
	Err     error
}

func (e *MigrateError) Error() string {
	return fmt.Sprintf("cannot migrate VM %q to %s (%v): %v", e.VM, e.Node, e.Outcome, e.Err)
}

func (e *MigrateError) Unwrap() error { return e.Err }

// observation is the state of the VM as reported by one host. err is set if the query failed.
type observation struct {
	cluster.VM
	found bool
	err   error
}

// executing reports whether this host has the guest itself, and not just a QEMU that is waiting for a
// migration to finish. A VM that is paused for a reason unrelated to migration counts as executing.
func (s observation) executing() bool {
	if !s.Running {
		return false
	}
	switch s.State {
	case "paused":
		switch s.Reason {
		case "migrating", "post-copy", "post-copy failed", "starting up", "unknown", "API error":
			return false
		}
		return true
	case "running":
		return s.Reason != "post-copy failed"
	}
	return true
}

// resolveMigration determines where the VM is, from the reports of the source and the target. Either
// `arrived` is true, or `outcome` describes the failure. `final` is false if the caller should query again,
// because a host did not respond or a QEMU is still being cleaned up. libvirt's migration call must already
// have returned on the source. finishSent means that the target was asked to resume the guest, and may have
// done so.
func resolveMigration(here, there observation, finishSent bool) (arrived bool, outcome Outcome, final bool) {
	switch {
	case here.err != nil || there.err != nil:
		// The source's report alone can suffice: a guest that executes here has not been handed over,
		// unless the finish call was sent and its reply was lost.
		if here.err == nil && here.executing() && !finishSent {
			return false, StillHere, true
		}
		return false, Uncertain, false
	case !here.Running && there.executing():
		return true, 0, true
	case here.executing() && !there.Running:
		return false, StillHere, true
	case !here.Running && !there.Running:
		return false, Uncertain, true
	case here.executing() && !there.executing():
		return false, StillHere, false // the target's QEMU has not exited yet
	}
	return false, Uncertain, false
}
