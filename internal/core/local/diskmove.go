package local

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// A disk move copies a disk while the guest runs, pauses the guest, and switches it to the copy. Both images are
// complete until the guest resumes, so a failover may use either. The guest resumes only when the record that names
// the new image is durable. Nothing else that could resume or start the guest runs meanwhile; see awaitsDiskMove.

const (
	// switchWait is how long a finished copy waits for the cluster before the move fails.
	switchWait = 2 * time.Minute
	// usualPause is how long the pause of a disk move may last before it becomes an incident.
	usualPause = 3 * time.Second
)

// DiskStep is the task for one phase of a disk move. In the phases storing and aborting, it ends the move if it can.
// Its result is DiskStepped.
type DiskStep struct {
	Service string
	Move    cluster.DiskMove
	// Durable is the version of the VM's record that no later quorum can miss. It is zero if there is none.
	Durable cluster.RecordVersion
	// Unmanaged is set if the VM has left cluster.conf. Its record is then marked as stale, and is not awaited.
	Unmanaged bool
}

// Node returns the node that runs the task.
func (a DiskStep) Node() cluster.NodeID { return a.Move.Node }
func (a DiskStep) String() string       { return fmt.Sprintf("disk move of %s: %s", a.Service, a.Move.Phase) }

// DiskStepped is the result of a DiskStep.
type DiskStepped struct {
	rgmanager.Event // always nil; the result is never multicast
	cluster.DiskMoveEnd
	Err error
}

// diskMove is a move on this node. It is kept until the report of its end has been delivered.
type diskMove struct {
	cluster.DiskMove
	service string
	since   time.Time // when the phase began
	task    *Task
	tried   cluster.RecordVersion // DiskStep.Durable of the latest task
	failure string                // the latest error of a task that is repeated
}

// MoveDisk begins a disk move that Occupancy has just allowed.
func (c *Core) MoveDisk(now time.Time, service string, move cluster.DiskMove) []Effect {
	c.begin(now)
	mv := &diskMove{DiskMove: move, service: service}
	c.busy.moves[service] = mv
	c.announceBusy(service)
	c.enterPhase(mv, cluster.DiskAnnounced)
	return c.end()
}

// SetDiskProgress notes how much of a disk has been copied. The next heartbeat reports it.
func (c *Core) SetDiskProgress(service string, percent int) {
	if mv := c.busy.moves[service]; mv != nil && mv.Phase == cluster.DiskCopying {
		mv.Percent = percent
	}
}

// AbortDiskMove aborts the disk move of a VM. It returns false if there is none, or if the switch has begun.
func (c *Core) AbortDiskMove(now time.Time, service, why string) ([]Effect, bool) {
	c.begin(now)
	ok := c.abortDiskMove(service, why)
	return c.end(), ok
}

func (c *Core) abortDiskMove(service, why string) bool {
	mv := c.busy.moves[service]
	if mv == nil || !mv.Active() || mv.Pauses() {
		return false
	}
	if mv.Phase != cluster.DiskAborting {
		mv.Problem = why
		if c.enterPhase(mv, cluster.DiskAborting); mv.task != nil {
			c.emit(Cancel{Task: mv.task})
		} else {
			c.startDiskStep(mv)
		}
	}
	return true
}

// awaitsDiskMove reports whether a task must wait for the end of a disk move. Even a graceful stop does, because
// it resumes a paused guest.
func (c *Core) awaitsDiskMove(t *Task) bool {
	mv := c.busy.moves[t.key]
	if mv == nil || !mv.Active() || t.Busy != "" {
		return false
	}
	stop, _ := t.Action.(rgmanager.Stop)
	return !stop.Hard
}

// endDiskMoves aborts the moves of a node that leaves, and reports whether all have ended.
func (c *Core) endDiskMoves() (ended bool) {
	ended = true
	for _, name := range slices.Sorted(maps.Keys(c.busy.moves)) {
		c.abortDiskMove(name, "the node is leaving the cluster")
		ended = ended && !c.busy.moves[name].Active()
	}
	return ended
}

func (c *Core) enterPhase(mv *diskMove, phase cluster.DiskMovePhase) {
	mv.Phase, mv.since = phase, c.now
	c.reportDiskMove(mv)
}

func (c *Core) reportDiskMove(mv *diskMove) {
	if m := c.replica.Manager(); m != nil {
		mv.Problem = c.Conf().Secrets.Redact(mv.Problem)
		c.multicast(rgmanager.DiskMoved{Service: mv.service, Move: mv.DiskMove})
	}
}

// followDiskMoves continues the moves that wait for the cluster. With `retry`, it also repeats the reports and
// tasks that have had no effect.
func (c *Core) followDiskMoves(retry bool) {
	m := c.replica.Manager()
	if m == nil || len(c.busy.moves) == 0 {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(c.busy.moves)) {
		mv, shown := c.busy.moves[name], m.DiskMove(name)
		known := shown != nil && shown.ID == mv.ID
		closed := known && !shown.Active() || m.Quorate && (!m.MayRunOn(name).Has(c.local))
		if closed && !mv.Active() {
			delete(c.busy.moves, name)
			continue
		}
		if closed {
			c.abortDiskMove(name, "the cluster has ended the move")
		} else if retry && (!known || *shown != mv.DiskMove) {
			c.reportDiskMove(mv)
		}
		if retry && mv.Active() {
			c.reportBusy(name, "")
		}
		if mv.task == nil {
			c.advanceDiskMove(mv, known && shown.Phase == mv.Phase, retry)
		}
		if retry && mv.Pauses() && m.Fault(name) == "" {
			c.recheck(name)
		}
	}
}

// advanceDiskMove starts the next task of a move. `confirmed` is true if the manager shows its phase.
func (c *Core) advanceDiskMove(mv *diskMove, confirmed, retry bool) {
	switch mv.Phase {
	case cluster.DiskAnnounced:
		if confirmed {
			c.enterPhase(mv, cluster.DiskCopying)
			c.startDiskStep(mv)
		}
	case cluster.DiskCopying: // an earlier cmand has begun it
		c.startDiskStep(mv)
	case cluster.DiskCopied:
		obstacle := c.replica.Manager().DiskSwitchObstacle(mv.service)
		if obstacle == "" && confirmed && c.InStep() && !c.lags() {
			c.enterPhase(mv, cluster.DiskSwitching)
			c.startDiskStep(mv)
		} else if c.now.Sub(mv.since) > switchWait {
			c.abortDiskMove(mv.service, cmp.Or(obstacle, "the cluster membership keeps changing"))
		}
	case cluster.DiskStoring, cluster.DiskAborting:
		if version := c.durableRecord(mv); retry || !version.IsZero() && version != mv.tried {
			c.startDiskStep(mv)
		}
	}
}

// durableRecord returns the record on which the guest of a move may resume. After the usual pause, the guest no longer
// waits for a member that the cluster can do without.
func (c *Core) durableRecord(mv *diskMove) cluster.RecordVersion {
	role, ok := c.recordRole(mv.service)
	if !ok || !c.InStep() {
		return cluster.RecordVersion{}
	}
	m, overdue := c.replica.Manager(), c.now.Sub(mv.since) > usualPause
	if m.RecordDurable(mv.service) || overdue && m.RecordSurvives(mv.service) {
		return role.Version
	}
	return cluster.RecordVersion{}
}

func (c *Core) startDiskStep(mv *diskMove) {
	m := c.replica.Manager()
	mv.tried = c.durableRecord(mv)
	unmanaged := m != nil && m.Quorate && m.Conf().Service(mv.service) == nil
	mv.task = c.task(DiskStep{Service: mv.service, Move: mv.DiskMove, Durable: mv.tried, Unmanaged: unmanaged}, "")
	c.start(mv.task)
}

// diskStepped processes the result of a DiskStep.
func (c *Core) diskStepped(a DiskStep, result DiskStepped) {
	mv := c.busy.moves[a.Service]
	mv.task = nil
	switch {
	case a.Move.Phase != mv.Phase: // the copy was aborted
		c.startDiskStep(mv)
	case mv.Phase == cluster.DiskCopying && result.Err != nil:
		c.abortDiskMove(a.Service, result.Err.Error())
	case mv.Phase == cluster.DiskCopying:
		mv.Percent = 100
		c.enterPhase(mv, cluster.DiskCopied)
	case mv.Phase == cluster.DiskSwitching: // even after an error, the VM may be on the new image
		if result.Err != nil {
			mv.Problem = result.Err.Error()
		}
		c.enterPhase(mv, cluster.DiskStoring)
		c.startDiskStep(mv)
	case errors.Is(result.Err, cluster.ErrDiskUnrecorded):
		c.afterRefresh([]string{a.Service}, func(map[string]error) {})
	case result.Err == nil:
		c.endDiskMove(mv, result.DiskMoveEnd)
	case result.Err.Error() != mv.failure:
		mv.failure = result.Err.Error()
		c.log(LevelError, "cannot end the disk move; retrying", "service", a.Service, "err", result.Err)
	}
	c.followDiskMoves(false)
}

func (c *Core) endDiskMove(mv *diskMove, end cluster.DiskMoveEnd) {
	switch mv.Warning = end.Warning; {
	case end.Moved:
		mv.Problem = ""
	case end.Stopped:
		mv.Problem = "the VM has stopped; " + rgmanager.WhichImage(mv.service)
	default:
		mv.Problem = cmp.Or(mv.Problem, "cmand was restarted") + "; the VM keeps its old image"
	}
	mv.Phase = cluster.DiskEnded
	c.announceBusy(mv.service) // first, so that the caller can move the VM as soon as it sees the end
	c.reportDiskMove(mv)
	c.releaseDeferred()
	c.depart()
}

// disownDiskMove ends a move that the manager shows for this node, although an earlier cmand has ended it.
func (c *Core) disownDiskMove(service string) {
	if shown := c.replica.Manager().DiskMove(service); shown.Active() && shown.Node == c.local && c.busy.moves[service] == nil {
		mv := &diskMove{DiskMove: *shown, service: service}
		mv.Problem = "cmand was restarted; " + rgmanager.WhichImage(service)
		c.enterPhase(mv, cluster.DiskEnded)
	}
}

// explainPause corrects the health of a VM that a disk move has paused, which libvirt shows as suspended by a user.
func (c *Core) explainPause(service string, h cluster.Health) cluster.Health {
	switch mv := c.busy.moves[service]; {
	case mv == nil || h.Fault != cluster.FaultSuspended:
	case mv.Pauses() && c.now.Sub(mv.since) > usualPause:
		h.Detail = fmt.Sprintf("paused until all members have stored that disk %s is now %s; do not resume it, but check cmand and its state directory on each node", mv.Disk, mv.To)
	case mv.Pauses() || !mv.Active():
		h.Fault, h.Detail = "", ""
	}
	return h
}
