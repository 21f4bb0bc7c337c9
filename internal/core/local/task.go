package local

import (
	"maps"
	"slices"
	"time"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Keys of tasks that touch no service.
const (
	configKey  = "cluster.conf" // they write it
	unfenceKey = "unfence"      // they run the devices of <unfence>
)

const (
	// probePause is the time before libvirt is asked again that could not say what runs.
	probePause = 2 * time.Second
	// rewritePause is the time before cluster.conf is written again, after that has
	// failed, as on a full disk.
	rewritePause = 30 * time.Second
)

// Task is an operation that takes time. Its end is told to Core.Ended, once.
type Task struct {
	Action rgmanager.Action // Probe, Find, Start, Stop, Migrate, Fence, Stage, Activate, Look or Check
	Conf   *conf.Config     // in force when it was decided
	Text   string           // its cluster.conf

	Recipients [][]byte // public keys for which VM records are encrypted
	// Isolated is set while the node stops only its <service>s; see Core.stopIfIsolated.
	Isolated bool

	// recordLost: no member has the record that the task needs, so it cannot be on its way.
	recordLost bool

	key   string // what it touches, see Core.work
	begun bool
	// replaced: a hard Stop follows this one, and answers for it.
	replaced bool
	aborted  bool // see Core.abortMigrations
	records  map[string]rgmanager.Record
	// unverified: the victim of this Fence is not known to be silent.
	unverified bool
}

// execute carries out an action of this node, or begins it.
func (c *Core) execute(a rgmanager.Action) {
	switch a := a.(type) {
	case rgmanager.Note, rgmanager.History:
		c.emit(a)
	case rgmanager.Reply:
		if p, ok := c.pending[a.ID]; ok { // else it was answered before, or asked of an earlier cmand
			delete(c.pending, a.ID)
			c.answer(p.event, a)
		}
	case rgmanager.Probe:
		c.probing = c.task(a, "")
		c.probe()
	case rgmanager.Find:
		c.start(c.task(a, ""))
	case rgmanager.Start:
		c.queue(c.task(a, a.Service))
	case rgmanager.Stop:
		if a.Hard && c.Disarmed() {
			return
		}
		if under := c.work[a.Service]; a.Hard && len(under) > 0 && c.withdraw(under[0]) {
			c.next(under[0])
		}
		if under := c.work[a.Service]; a.Hard && len(under) > 0 { // its quorum is gone
			c.emit(Cancel{Task: under[0]})
			if polite, ok := under[0].Action.(rgmanager.Stop); ok {
				under[0].replaced, a.Op = true, polite.Op
			}
		}
		c.queue(c.task(a, a.Service))
	case rgmanager.Migrate:
		c.queue(c.task(a, a.Service))
	case rgmanager.Convalesce:
		c.queue(c.task(a, a.Service))
	case rgmanager.Resume:
		c.queue(c.task(a, a.Service))
	case rgmanager.Fence:
		c.beginFence(a)
	case rgmanager.PowerOn:
		c.beginPowerOn(a)
	case rgmanager.Unfence:
		c.queue(c.task(a, unfenceKey))
	case rgmanager.Evict:
		c.start(c.task(a, ""))
	case rgmanager.StopFencing:
		if t := c.fencing[a.Op]; t != nil {
			delete(c.fencing, a.Op)
			if !c.withdraw(t) { // no agent may act now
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
		c.released = true
	default:
		c.log(LevelError, "internal error: unsupported action", "what", a.String())
	}
}

// task makes a task of an action. Tasks of one key run one after the other.
func (c *Core) task(a rgmanager.Action, key string) *Task {
	t := &Task{Action: a, Conf: c.Conf(), Text: c.replica.Config(), key: key, Isolated: c.isolation.stopping}
	if service, version := t.NeedsRecord(); !version.IsZero() {
		t.recordLost = c.records.storing == 0 && !c.replica.Manager().RecordAvailable(service)
	}
	return t
}

func (c *Core) start(t *Task) {
	t.begun = true
	c.emit(t)
}

// queue begins a task, as soon as no other one touches the same: a machine
// that is being started cannot be stopped before that has ended.
func (c *Core) queue(t *Task) {
	c.work[t.key] = append(c.work[t.key], t)
	if len(c.work[t.key]) == 1 {
		c.start(t)
	}
}

// probe begins the latest probe, once all has ended that may start or end a
// machine.
func (c *Core) probe() {
	idle := !slices.ContainsFunc(slices.Collect(maps.Keys(c.work)), func(key string) bool { return key != configKey && key != unfenceKey })
	if t := c.probing; t != nil && !t.begun && idle {
		c.start(t)
	}
}

// Ended takes the end of a task: what Executor.Execute has returned.
func (c *Core) Ended(now time.Time, t *Task, ev rgmanager.Event) []Effect {
	c.begin(now)
	if !c.endRecordTask(t, ev) {
		c.endTask(t, ev)
	}
	return c.end()
}

// endTask begins the task that waited for t, and multicasts t's result.
func (c *Core) endTask(t *Task, ev rgmanager.Event) {
	c.next(t)
	if c.endLocalTask(t, ev) {
		return
	}
	switch a := t.Action.(type) {
	case rgmanager.Probe:
		switch {
		case c.probing != t:
			ev = nil // there is a newer one, or a newer picture
		case ev == nil:
			c.probeAt = c.now.Add(probePause)
		default:
			c.probing = nil
			c.healthSentAt = time.Time{} // the report must precede the first placement
			c.syncHealth()
		}
	case rgmanager.Fence:
		switch {
		case c.holdForVerification(t, a, ev):
			return
		case c.fencing[a.Op] == t:
			delete(c.fencing, a.Op)
		case !a.Fabric: // it was stopped; else it matters when the agent has ended
			return
		}
		if ev == nil { // ended before its time, else it would count as under way for ever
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
			if c.lookAgain(); t.replaced {
				ev = nil
			}
		}
	case rgmanager.Stage:
		if a.Text == "" {
			ev = nil // no update waits for it
		}
	case rgmanager.Activate:
		if d, ok := ev.(rgmanager.Done); ok && d.Error != "" && a.Text == c.replica.Config() {
			c.log(LevelError, "cannot write the active configuration to cluster.conf; retrying", "version", a.Version, "err", d.Error)
			c.rewriteAt = c.now.Add(rewritePause)
		}
		if a.Op == (rgmanager.Op{}) {
			ev = nil // not an update, but Core's own
		}
	}
	if ev != nil {
		c.multicast(c.stamped(t.Action, ev))
	}
	c.depart()
}

// endLocalTask takes the result of a task that the manager did not ask for, and reports whether t was one.
func (c *Core) endLocalTask(t *Task, ev rgmanager.Event) bool {
	switch a := t.Action.(type) {
	case Look:
		if seen, ok := ev.(Looked); ok && c.looking[a.Machine] == t {
			delete(c.looking, a.Machine)
			c.looked(t, seen)
		}
	case Listen:
		if l, ok := ev.(Listened); ok {
			c.listened(a, l)
		}
	case Check:
		if end, ok := ev.(Checked); ok {
			c.checked(t, a, end)
		}
	case rgmanager.Resume:
		c.recheck(a.Service)
	case Compute:
		if ev != nil {
			c.applyOutput(c.replica.Finished(ev))
		}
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

// next begins the task that waited for t.
func (c *Core) next(t *Task) {
	tasks := c.work[t.key]
	if t.key == "" || len(tasks) == 0 || tasks[0] != t {
		return
	}
	if c.work[t.key] = tasks[1:]; len(tasks) > 1 {
		c.start(tasks[1])
		return
	}
	delete(c.work, t.key)
	c.probe()
}

// Compute is a Job of the replica's as a task. Core.Ended takes its result.
type Compute struct {
	On cluster.NodeID
	replica.Job
}

// Node is this node.
func (a Compute) Node() cluster.NodeID { return a.On }

func (a Compute) String() string { return "compute " + a.Name }

// stamped completes the event that an action has led to.
func (c *Core) stamped(a rgmanager.Action, ev rgmanager.Event) rgmanager.Event {
	switch ev := ev.(type) {
	case rgmanager.Done:
		ev.Node, ev.At, ev.Quiet = c.local, c.stamp(), rgmanager.Quiet(a)
		switch a := a.(type) {
		case rgmanager.Start:
			ev.Op = a.Op
		case rgmanager.Stop:
			ev.Op = a.Op
		case rgmanager.Migrate:
			ev.Op = a.Op
		case rgmanager.Convalesce:
			ev.Op = a.Op
		case rgmanager.Stage:
			ev.Op = a.Op
		case rgmanager.Activate:
			ev.Op = a.Op
		}
		return ev
	case rgmanager.Found:
		ev.Node, ev.At, ev.Quiet = c.local, c.stamp(), rgmanager.Quiet(a)
		return ev
	case rgmanager.Probed:
		ev.Node, ev.At = c.local, c.stamp()
		ev.Storage = c.storageReport()
		return ev
	case rgmanager.Fenced:
		ev.At = c.stamp()
		return ev
	case rgmanager.Unfenced:
		ev.At = c.stamp()
		return ev
	}
	return ev
}
