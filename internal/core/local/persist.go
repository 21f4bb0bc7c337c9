package local

import (
	"fmt"
	"slices"

	"fangnetz/internal/core/epoch"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// Persist writes cluster.conf, and then the record of the quorum that has formed.
// Who may form a cluster later rests on them. Nothing that depends on them leaves
// this node before both are on the disk.
//
// When it fails the daemon ends, after persistTime; what runs here continues until
// then. A full disk is no failure of the record, which needs no room, and rarely one
// of cluster.conf (writeVital). At its end the daemon stops the machines of this
// node, so that the others start them at once: without that they would fence it.
type Persist struct {
	On           cluster.NodeID
	Config       string                 // cluster.conf; empty: it stays
	epoch.Epochs                        // of the record; zero: it stays
	Cluster      string                 // its name
	Version      int                    // config_version in force
	Members      cluster.NodeIDs        // of the quorum
	QuorumDisk   bool                   // the epoch is also written there
	Watchdog     rgmanager.WatchdogMode // to apply and record; empty: it stays
}

// Node is this node.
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

// persist begins to write what the effects that follow depend on.
func (c *Core) persist(a Persist) {
	c.persisting++
	c.queue(c.task(a, configKey))
}

// persisted takes the end of a Persist. After the last one, what was deferred is done.
func (c *Core) persisted(end rgmanager.Done) {
	if end.Error != "" {
		c.finish(fmt.Errorf("%s", end.Error))
		return
	}
	if c.persisting--; c.persisting == 0 {
		c.effects, c.deferred = append(c.effects, c.deferred...), nil
	}
}

// defers reports whether an effect has to wait for a Persist. After a crash this node
// would not know of the quorum that it is in now. Until then no other node may rely on
// what it says, and nothing may be begun here. Heartbeats, and what ends something
// here, need not wait.
func (c *Core) defers(e Effect) bool {
	if c.persisting == 0 {
		return false
	}
	switch e := e.(type) {
	case Send:
		return e.event
	case rgmanager.Reply:
		return true
	case Cancel:
		for _, h := range c.deferred {
			if t, ok := h.(*Task); ok && t == e.Task {
				return true
			}
		}
	case *Task:
		switch e.Action.(type) {
		case rgmanager.Start, rgmanager.Migrate, rgmanager.Convalesce, rgmanager.Fence, rgmanager.Unfence, rgmanager.Evict:
			return true
		}
	}
	return false
}

// withdraw drops a task that is held back, and reports whether it was.
func (c *Core) withdraw(t *Task) bool {
	i := slices.Index(c.deferred, Effect(t))
	if i >= 0 {
		c.deferred = slices.Delete(c.deferred, i, i+1)
	}
	return i >= 0
}

// dropDeferred drops the operations that were held back: the manager that decided on
// them is gone.
func (c *Core) dropDeferred() {
	var left []Effect
	for _, e := range c.deferred {
		switch e := e.(type) {
		case *Task:
			delete(c.work, e.key)
		case Cancel:
		default:
			left = append(left, e)
		}
	}
	c.deferred = left
}
