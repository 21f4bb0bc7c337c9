package hypervisor

import (
	"fmt"

	"fangnetz/internal/model/cluster"
)

// Outcome describes where a VM is after a failed migration.
type Outcome int

const (
	// Uncertain means that the VM may be on either node, on both, or on neither. It must not be started
	// anywhere until both nodes have reported or were fenced.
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

// Is makes the error match cluster.ErrDisplay if that has kept the guest here.
func (e *MigrateError) Is(target error) bool {
	return target == cluster.ErrDisplay && e.Outcome == StillHere && displayFailure.MatchString(e.Err.Error())
}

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

// resolveMigration determines where the VM is after its migration has ended, from the handover and the reports of both
// nodes. Either `arrived` is true, or `outcome` describes the failure. `final` is false if the caller should query again,
// because a QEMU is still being cleaned up. The caller does not wait for a silent target, which the cluster can ask better.
func resolveMigration(here, there observation, h cluster.Handover) (arrived bool, outcome Outcome, final bool) {
	goneHere := here.err == nil && !here.Running
	switch {
	case here.executing() && there.executing(): // another tool has interfered
		return false, Uncertain, true
	case h.SourceMayResume() && goneHere:
		return false, Uncertain, !there.Running
	case h.SourceMayResume():
		return false, StillHere, !there.Running && (here.err != nil || here.executing())
	case here.executing():
		return false, Uncertain, true
	case there.executing(), there.err != nil && h == cluster.HandoverDone:
		return true, 0, goneHere
	}
	return false, Uncertain, !here.Running && !there.Running
}
