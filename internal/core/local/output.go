package local

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// ErrReplaced ends a cmand that has started from the old system disk of a replaced host.
var ErrReplaced = errors.New("this host has been replaced: another host or system disk has since joined the cluster under its name")

func (c *Core) checkInstallation() error {
	if m := c.replica.Manager(); m != nil && m.Replaced(c.local, c.self.Installation) {
		return ErrReplaced
	}
	return nil
}

// applyOutput turns the replica's output into effects.
func (c *Core) applyOutput(out replica.Output) {
	for _, w := range out.Warn {
		c.log(LevelWarn, w)
	}
	if err := cmp.Or(out.Fatal, c.checkInstallation()); err != nil {
		c.finish(err)
		return
	}
	if out.Reset {
		c.reset()
	}
	// Store the configuration and the epochs before acting in the new quorum.
	if out.Config != "" || out.Epochs.Latest() != 0 {
		c.persist(Persist{On: c.local, Config: out.Config, Epochs: out.Epochs, Version: c.versionOnDisk(out), Cluster: c.Conf().Name, Members: c.replica.Members(),
			QuorumDisk: c.Conf().QuorumDisk != nil && !c.Conf().QuorumDisk.Voteless()})
	}
	c.followMaintenance()
	if out.ConfigActivated {
		c.rewriteAt = time.Time{}
		c.configActivated()
	}
	for _, m := range out.Send {
		c.send(m)
	}
	if out.Encoded != nil {
		c.emit(Send{Data: out.Encoded})
	}
	for _, job := range out.Jobs {
		c.start(c.task(Compute{c.local, job}, ""))
	}
	for _, ev := range out.Events {
		c.emit(Applied{ev})
	}
	c.followVictims(out.Events, out.Loaded)
	for _, a := range out.Actions {
		if _, fences := a.(rgmanager.Fence); fences {
			c.absentSinceFence = false
		}
		if note, _ := a.(rgmanager.Note); a.Node() == c.local || a.Node() == 0 || note.Everywhere {
			c.execute(a)
		}
	}
	if len(out.Events) > 0 {
		c.abortMigrations()
	}
	for _, ev := range out.Refused {
		c.refuse(rgmanager.RequestID(ev))
	}
	if out.Loaded {
		c.loaded()
	}
	if key := c.replica.ViewChange(); key != c.viewChangeKey {
		c.viewChangeKey, c.viewChangeAt = key, time.Time{}
		if key != "" {
			c.viewChangeAt = c.now.Add(replica.ViewChangeTimeout)
		}
	}
	c.followOutageLimit()
	c.followProbe(out.Events)
	if out.Loaded || out.Reset || len(out.Events) > 0 {
		c.followRecords(out.Events, out.Loaded)
		c.followBooting()
		c.noteStoredSerial()
	}
	c.followWiring(out.Events)
	c.passOn(out)
	if m := c.replica.Manager(); m != nil && m.ExpectedOverride != c.expected {
		c.configActivated()
	}
	c.followDiskMoves(false)
	c.requestDiskEpoch()
	c.noteProgress()
	c.followNodeStates(out.Events, out.Loaded)
	c.syncIntent()
	c.followDeviceQuestion(out.Events, out.Loaded)
	c.followLeaveAll(out.Events)
	c.depart()
	c.setLeaveDeadline()
	c.followRestart()
}

// configActivated emits the active configuration, with the expected votes if cman_tool expected has
// overridden them.
func (c *Core) configActivated() {
	c.expected = 0
	if m := c.replica.Manager(); m != nil {
		c.expected = m.ExpectedOverride
	}
	c.replica.SetExpected(c.expected)
	c.intent.nodeStatesDue = true // a node may have been added
	c.emit(ConfigActivated{c.Conf(), c.expected})
	c.followServices()
}

// loaded runs when this node's state machine is new, and may reflect events that this node never applied. If
// this node is leaving, it announces that again. It answers the requests whose replies it may have missed.
func (c *Core) loaded() {
	if c.leaving { // the other members may have missed the announcement
		c.multicast(rgmanager.Leaving{Node: c.local, At: c.timestamp(), HostShutdown: c.hostShutdown})
	}
	for _, id := range slices.Sorted(maps.Keys(c.pending)) {
		if c.pending[id].ordered && !c.replica.Manager().ReplyPending(id) {
			c.execute(rgmanager.Reply{On: c.local, ID: id, Result: cluster.TryAgain,
				Problem: "this node lost contact with the cluster; the result of the request is unknown"})
		}
	}
}

// reset abandons the operations of a manager that has been discarded. A task that cannot be canceled may
// still multicast its result. The managers drop that result, because it belongs to an earlier incarnation.
func (c *Core) reset() {
	c.log(LevelWarn, "local state replaced by that of another member")
	for key, tasks := range c.work {
		c.work[key] = slices.DeleteFunc(tasks, func(t *Task) bool {
			switch t.Action.(type) {
			case Persist, rgmanager.Activate:
				// Keep these tasks, because they store a configuration or quorum that was already active.
				return false
			}
			return t != tasks[0]
		})
	}
	c.dropDeferred()
	c.queue(c.task(rgmanager.Stage{On: c.local}, configKey)) // remove the staged file of an update that may have been aborted
	c.cancelFencing()
	clear(c.fencing)
	clear(c.inquiries)
	c.outage.limit, c.outage.sentAt = 0, time.Time{}
	c.probing, c.probeAt, c.timers = nil, time.Time{}, nil
	clear(c.polling)
	clear(c.guests)
	clear(c.checks.running)
}

// cancelFencing cancels the running fence agents, the oldest first.
func (c *Core) cancelFencing() {
	byAge := func(a, b rgmanager.Op) int { return cmp.Compare(a.N, b.N) }
	for _, op := range slices.SortedFunc(maps.Keys(c.fencing), byAge) {
		c.emit(Cancel{Task: c.fencing[op]})
	}
}

// followProbe starts checks once this node has reported what it runs. The previous cmand may have left the start of
// a <service> incomplete.
func (c *Core) followProbe(events []rgmanager.Event) {
	if slices.ContainsFunc(events, c.probed) {
		c.recheckTroubled()
		c.followServices()
	}
}

// probed reports whether ev is this node's report of the services that it runs.
func (c *Core) probed(ev rgmanager.Event) bool {
	p, ok := ev.(rgmanager.Probed)
	return ok && p.Node == c.local
}
