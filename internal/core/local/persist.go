package local

import (
	"fmt"
	"slices"
	"time"

	"fangnetz/internal/core/epoch"
	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// Persist is the task that writes cluster.conf and then the record of a new quorum. These files determine
// which nodes may form a cluster later. Events and replies wait until both are on disk; see Core.multicastAtOnce.
//
// The daemon retries a failed write for two minutes, while its services keep running. A full disk does not
// prevent writing the record, which needs no new space, and rarely prevents writing cluster.conf. If the
// write is late, a joining node steps aside (rgmanager.Unsaved). If it still fails and other members wait for this node,
// the daemon stops this node's VMs and exits. Those members can then start them.
type Persist struct {
	On           cluster.NodeID
	Config       string                 // text of cluster.conf; empty leaves the file unchanged
	epoch.Epochs                        // epochs for the record; zero leaves the record unchanged
	Cluster      string                 // the cluster's name
	Version      int                    // the active config_version
	Members      cluster.NodeIDs        // members of the quorum
	QuorumDisk   bool                   // also write the epoch to the quorum disk
	Watchdog     rgmanager.WatchdogMode // mode to apply and record; empty leaves it unchanged
}

// Node returns the node that runs the task.
func (a Persist) Node() cluster.NodeID { return a.On }

func (a Persist) String() string {
	text := "persist"
	if a.Watchdog != "" {
		text += " watchdog " + string(a.Watchdog)
	}
	if a.Config != "" {
		text += fmt.Sprintf(" version %d", a.Version)
	}
	if a.Latest() != 0 {
		text += fmt.Sprintf(" epoch %d, promised %d", a.Epoch, a.Latest())
	}
	return text
}

// persist queues a Persist. Later effects that depend on it are deferred until it finishes.
func (c *Core) persist(a Persist) {
	c.persisting++
	c.queue(c.task(a, configKey))
}

// versionOnDisk returns the config_version that the Persist for `out` finds or writes. An Activate in `out` writes its
// file later. A record that named that version would, after a crash, make this node's state count as a restored one.
func (c *Core) versionOnDisk(out replica.Output) int {
	activates := func(a rgmanager.Action) bool { _, is := a.(rgmanager.Activate); return is && a.Node() == c.local }
	if slices.ContainsFunc(out.Actions, activates) {
		return c.replica.ConfigVersion()
	}
	return c.Conf().Version
}

// persisted processes the result of a Persist. After the last one, it releases the deferred effects.
func (c *Core) persisted(end rgmanager.Done) {
	if end.Error != "" {
		c.finish(fmt.Errorf("%s", end.Error))
		return
	}
	c.persisting, c.unsaved = c.persisting-1, nil
	c.releaseDeferred()
	if m := c.replica.Manager(); m != nil && m.Restored(c.local) {
		c.syncIntent()
	}
}

// savePause is the time before a failed Persist is repeated.
const savePause = 5 * time.Second

// retrySave repeats a failed Persist if an exit would only cost this node's guests. It reports whether it does so.
func (c *Core) retrySave(t *Task, ev rgmanager.Event) bool {
	a, persists := t.Action.(Persist)
	end, _ := ev.(rgmanager.Done)
	m := c.replica.Manager()
	if !persists || end.Error == "" || m == nil || a.Watchdog != "" {
		return false
	}
	if alone := len(c.replica.Members()) == 1; !alone && !c.OnlyRuns() && !m.MayBypass(c.local) {
		return false
	}
	if c.unsaved == nil {
		c.log(LevelError, unsavedProblem, "err", end.Error)
	}
	c.unsaved, c.saveAt = t, c.now.Add(savePause)
	return true
}

// bypassDelay is how long the other members wait for the write of a joining node.
const bypassDelay = 10 * time.Second

// stepAside tells the other members what this node runs, while its answer to their probe waits for the disk.
func (c *Core) stepAside() {
	if c.persisting == 0 || c.probing != nil || c.now.Sub(c.probedAt) < bypassDelay || !c.InStep() {
		return
	}
	ev := rgmanager.Unsaved{Op: c.probedOp, Node: c.local, Running: c.found, Stored: c.records.stored}
	ev.Seen = slices.DeleteFunc(slices.Clone(c.found), func(name string) bool { return slices.Contains(c.presumed, name) })
	if !c.replica.Manager().AwaitsUnsaved(ev) {
		return
	}
	c.deferred = slices.DeleteFunc(c.deferred, isEviction) // its victim may have rejoined by the repair
	c.multicastAtOnce(ev)
}

// followFaults continues the checks of the guests whose fault may end by itself, while all other checks wait for the
// disk. The other members would otherwise fence this node for a guest that has long recovered.
func (c *Core) followFaults() {
	m := c.replica.Manager()
	if m == nil || !c.InStep() {
		return
	}
	for _, name := range m.Names() {
		if _, due := c.check(name); due && mayEndUnseen(m.Fault(name)) && !slices.Contains(c.checks.due, name) {
			c.checks.due = append(c.checks.due, name)
		}
	}
	c.checkNext()
}

// multicastAtOnce sends an event without waiting for the disk.
func (c *Core) multicastAtOnce(ev rgmanager.Event) {
	if m, err := c.replica.Event(ev); err == nil {
		m.Beat = c.timestamp()
		c.emit(Send{Data: c.encode(m)})
	}
}

func isEviction(e Effect) (evicts bool) {
	if t, ok := e.(*Task); ok {
		_, evicts = t.Action.(rgmanager.Evict)
	}
	return evicts
}

// OnlyRuns is rgmanager.Manager.OnlyRuns for this node. Until its probe has ended, it may be running any service.
func (c *Core) OnlyRuns() bool {
	m, found := c.replica.Manager(), c.found
	if c.probing != nil {
		found = m.Names()
	}
	return m.OnlyRuns(c.local, found)
}

const unsavedProblem = "cmand cannot write its state; running services continue, but nothing starts, stops or moves on this node until its system disk is writable"
