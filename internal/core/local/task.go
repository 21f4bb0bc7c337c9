package local

import (
	"time"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Queue keys of the tasks that concern no service.
const (
	configKey  = "cluster.conf" // tasks that write cluster.conf or the quorum record
	unfenceKey = "unfence"      // tasks that run the devices of <unfence>
)

// rewritePause is the time before a failed write of cluster.conf is repeated, as on a full disk.
const rewritePause = 30 * time.Second

// Task is an operation that the caller runs outside the event loop. The caller must report its end to
// Core.Ended exactly once.
type Task struct {
	Action rgmanager.Action // an action of the manager, or a node-local one of this package, such as Persist
	Conf   *conf.Config     // the configuration that was active when the task was created
	Text   string           // the cluster.conf text of Conf

	Recipients [][]byte // public keys for which VM records are encrypted
	// Isolated is set while an isolated node stops its <service>s. The watchdog process kills its VMs later;
	// see Core.stopIfIsolated.
	Isolated bool
	// Stop describes the circumstances of a rgmanager.Stop.
	Stop StopContext
	// Yields names the VM if the task must not move it while it is busy. Busy then describes its hold or disk move.
	Yields, Busy string

	// recordLost is set if no member has the VM record that the task needs, so that waiting for it is
	// useless.
	recordLost bool

	key   string // the task's queue in Core.work: a service, configKey or unfenceKey; empty for none
	begun bool
	// replaced is set on a Stop that a hard Stop supersedes. The hard Stop reports the result for both.
	replaced bool
	aborted  bool // whether Core.abortMigrations has canceled this task
	records  map[string]rgmanager.Ownership
	// unverified is set on a power Fence until its victim is known to have stopped sending packets.
	unverified bool
	// pulse is what the witness showed of the victim when a fence method began.
	pulse cluster.Pulse
}

// execute carries out one of this node's actions, or starts a task for it.
func (c *Core) execute(a rgmanager.Action) {
	switch a := a.(type) {
	case rgmanager.Note, rgmanager.History:
		c.emit(a)
	case rgmanager.Reply:
		// A request that is not pending was already answered, or belongs to an earlier cmand.
		if p, ok := c.pending[a.ID]; ok {
			delete(c.pending, a.ID)
			if a.Result == cluster.NoQuorum && a.Problem == "" {
				a.Problem = c.QuorumWait(c.now)
			}
			c.answer(p.event, a)
		}
	case rgmanager.Probe:
		c.orderProbe(a)
	case rgmanager.Find:
		c.start(c.task(a, ""))
	case rgmanager.Start:
		delete(c.checks.offWhileFrozen, a.Service)
		c.queue(c.task(a, a.Service))
	case rgmanager.Stop:
		c.queueStop(a)
	case rgmanager.Migrate:
		c.queue(c.task(a, a.Service))
	case rgmanager.Convalesce:
		c.queue(c.task(a, a.Service))
	case rgmanager.Control:
		t := c.task(a, a.Service)
		t.Busy = c.movingDisk(a.Service) // the move alone decides when the guest runs
		c.queue(t)
	case rgmanager.Resume:
		c.queue(c.task(a, a.Service))
	case rgmanager.Fence:
		c.beginFence(a)
	case rgmanager.Inquire:
		c.inquire(a)
	case rgmanager.PowerOn:
		c.beginPowerOn(a)
	case rgmanager.Unfence:
		c.queue(c.task(a, unfenceKey))
	case rgmanager.Evict, rgmanager.RebootTask:
		c.start(c.task(a, ""))
	case rgmanager.StopFencing:
		if t := c.fencing[a.Op]; t != nil {
			delete(c.fencing, a.Op)
			// No fence agent may act from here on, so cancel the task unless it had not started yet.
			if !c.withdraw(t) {
				c.emit(Cancel{Task: t})
			}
		}
	case rgmanager.Stage:
		c.queue(c.task(a, configKey))
	case rgmanager.Activate:
		c.rewriteAt = time.Time{}
		c.replica.Activate(a.Text)
		c.queue(c.task(a, configKey))
		c.configActivated()
	case rgmanager.StoreRecords:
		c.storeRecords(a)
	case rgmanager.SendRecords:
		c.queueRecords(a.Services)
	case rgmanager.Wait:
		c.timers = append(c.timers, timer{c.now.Add(a.For), a.ID, a.Backoff != rgmanager.NoBackoff})
	case rgmanager.Depart:
		if c.released = true; a.Disarm {
			c.permitDisarming()
		}
	default:
		c.log(LevelError, "internal error: unsupported action", "what", a.String())
	}
}

// task creates a task for an action. Queued tasks with the same key run one at a time.
func (c *Core) task(a rgmanager.Action, key string) *Task {
	t := &Task{Action: a, Conf: c.Conf(), Text: c.replica.Config(), key: key, Isolated: c.isolation.stopping}
	t.Yields = yieldingService(a)
	t.Busy = c.Busy(t.Yields)
	if stop, ok := a.(rgmanager.Stop); ok {
		t.Stop = c.stopContext(stop)
	}
	if service, version := t.NeedsRecord(); !version.IsZero() {
		t.recordLost = c.records.storing == 0 && !c.replica.Manager().RecordAvailable(service)
	}
	return t
}

func (c *Core) start(t *Task) {
	t.begun = true
	c.emit(t)
}

// queue starts a task as soon as the earlier tasks with its key have finished. For example, a VM cannot be
// stopped until its start has finished.
func (c *Core) queue(t *Task) {
	if t.Busy == "" {
		c.abortDiskMove(t.key, "the cluster has to stop, resume or move the VM")
	}
	c.work[t.key] = append(c.work[t.key], t)
	if len(c.work[t.key]) == 1 {
		c.start(t)
	}
}

// Ended processes the result of a task. ev is nil if the task has none, as after a cancellation.
func (c *Core) Ended(now time.Time, t *Task, ev rgmanager.Event) []Effect {
	c.begin(now)
	if !c.endRecordTask(t, ev) {
		c.endTask(t, ev)
	}
	return c.end()
}

// endTask starts the task that is queued behind t, and multicasts t's result.
func (c *Core) endTask(t *Task, ev rgmanager.Event) {
	if c.retrySave(t, ev) {
		return
	}
	c.next(t)
	if c.endLocalTask(t, ev) {
		return
	}
	switch a := t.Action.(type) {
	case rgmanager.Probe:
		if !c.endProbe(t, a, ev) {
			ev = nil
		}
	case rgmanager.Fence:
		switch {
		case c.holdForVerification(t, a, ev):
			return
		case c.fencing[a.Op] == t:
			delete(c.fencing, a.Op)
		case !a.Fabric:
			// The operation was canceled, so drop its result. Fabric fencing is exempt, because the manager
			// needs to know when its agent has exited.
			return
		}
		if ev == nil { // without a result, the aborted operation would count as running forever
			ev = rgmanager.Fenced{Op: a.Op, Victim: a.Victim, Error: "the fence agent was aborted"}
		}
	case rgmanager.PowerOn:
		c.endPowerOn(t, a, ev)
		return
	case rgmanager.Unfence:
		if u, ok := ev.(rgmanager.Unfenced); ok && u.Error == "" {
			c.replica.SetUnfenced()
		}
	case rgmanager.Stop:
		if d, ok := ev.(rgmanager.Done); ok && d.Error != "" {
			if c.pollAgain(); t.replaced {
				ev = nil
			}
		}
	case rgmanager.Control:
		delete(c.checks.last, a.Service) // the next poll confirms the result
	case rgmanager.Stage:
		if a.Text == "" {
			ev = nil // the task only removed the staged file, and no update waits for its result
		}
	case rgmanager.Activate:
		if d, ok := ev.(rgmanager.Done); ok && d.Error != "" && a.Text == c.replica.Config() {
			c.log(LevelError, "cannot write the active configuration to cluster.conf; retrying", "version", a.Version, "err", d.Error)
			c.rewriteAt = c.now.Add(rewritePause)
		}
		if a.Op == (rgmanager.Op{}) {
			ev = nil // the task only retried a failed write, and no update waits for its result
		}
	}
	if ev != nil {
		c.multicast(c.withOrigin(t.Action, ev))
	}
	c.depart()
}

// endLocalTask processes the result of a task that is handled only on this node, and reports whether t was
// such a task.
func (c *Core) endLocalTask(t *Task, ev rgmanager.Event) bool {
	switch a := t.Action.(type) {
	case Poll:
		if seen, ok := ev.(Polled); ok && c.polling[a.VM] == t {
			delete(c.polling, a.VM)
			c.polled(t, seen)
		} else if t == c.disarming.sweep {
			c.swept(seen)
		}
	case CheckReachable:
		if l, ok := ev.(ReachabilityChecked); ok {
			c.listened(a, l)
		}
	case Check:
		if end, ok := ev.(Checked); ok {
			c.checked(t, a, end)
		}
	case rgmanager.Resume:
		c.recheck(a.Service)
	case ProbeReady:
		c.readyProbed(a, ev)
	case PingGuest:
		result, _ := ev.(GuestPinged)
		c.guestPinged(t, a, result)
	case ProbeBusy:
		c.busyProbed(a, ev)
	case DiskStep:
		result, _ := ev.(DiskStepped)
		c.diskStepped(a, result)
	case Compute:
		if ev != nil {
			c.applyOutput(c.replica.Finished(ev))
		}
	case rgmanager.Inquire:
		c.inquired(a, ev)
	case StoreIntent:
		c.intentWritten(ev)
	case Persist:
		if end, ok := ev.(rgmanager.Done); ok {
			c.persisted(end)
		}
	default:
		return false
	}
	return true
}

// next removes t from the head of its queue, and starts the task behind it.
func (c *Core) next(t *Task) {
	tasks := c.work[t.key]
	if t.key == "" || len(tasks) == 0 || tasks[0] != t {
		return
	}
	c.work[t.key] = tasks[1:]
	if len(tasks) > 1 {
		c.start(tasks[1])
	} else {
		delete(c.work, t.key)
	}
	c.probe()
}

// Compute is the task that runs a replica.Job, such as encoding a snapshot, outside the event loop.
type Compute struct {
	On cluster.NodeID
	replica.Job
}

// Node returns the node that runs the task.
func (a Compute) Node() cluster.NodeID { return a.On }

func (a Compute) String() string { return "compute " + a.Name }

// withOrigin adds the node, time and operation to the result of an action.
func (c *Core) withOrigin(a rgmanager.Action, ev rgmanager.Event) rgmanager.Event {
	switch ev := ev.(type) {
	case rgmanager.Done:
		ev.Node, ev.At, ev.Quiet = c.local, c.timestamp(), rgmanager.Quiet(a)
		switch a := a.(type) {
		case rgmanager.Start:
			ev.Op = a.Op
		case rgmanager.Stop:
			ev.Op = a.Op
		case rgmanager.Migrate:
			ev.Op = a.Op
		case rgmanager.Convalesce:
			ev.Op = a.Op
		case rgmanager.Control:
			ev.Op = a.Op
		case rgmanager.Stage:
			ev.Op = a.Op
		case rgmanager.Activate:
			ev.Op = a.Op
		}
		return ev
	case rgmanager.Found:
		ev.Node, ev.At, ev.Quiet = c.local, c.timestamp(), rgmanager.Quiet(a)
		return ev
	case rgmanager.Probed:
		ev.Node, ev.At = c.local, c.timestamp()
		ev.Storage, ev.ManagerStopped = c.storageReport(), c.self.ManagerStopped
		return ev
	case rgmanager.Fenced:
		ev.At = c.timestamp()
		return ev
	case rgmanager.Unfenced:
		ev.At = c.timestamp()
		return ev
	}
	return ev
}
