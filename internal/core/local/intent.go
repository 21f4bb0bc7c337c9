package local

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// IntentFormat is the version of the format of SavedIntent.
const IntentFormat = 1

// SavedIntent is the content of intent.json in the state directory. The intent is the administrators'
// persistent settings, such as which services are disabled or frozen.
type SavedIntent struct {
	Format  int
	Cluster string // the cluster's name
	BootID  string `json:"Host"` // the boot ID when the file was written
	// Restored is set by ccs --restorecluster. The intent is then treated as if it had been written during
	// the current boot.
	Restored bool `json:",omitempty"`
	rgmanager.Intent
	// NodeStates is the state of the nodes when the file was written.
	NodeStates rgmanager.NodeStates `json:"Attendance,omitzero"`
}

// ParseIntent parses the content of intent.json.
func ParseIntent(text []byte) (saved SavedIntent, err error) {
	if err = json.Unmarshal(text, &saved); err == nil && saved.Format != IntentFormat {
		err = fmt.Errorf("format %d is not supported", saved.Format)
	}
	return saved, err
}

// intentTimeout is how long a reply waits for a quorum to write the request's effect to disk.
const intentTimeout = 15 * time.Second

// intentPause is the time between a failed write of the intent and the next attempt.
const intentPause = 5 * time.Second

// StoreIntent is the task that writes the administrator's intent to disk. Unlike Persist, which writes
// cluster.conf and the epoch, it delays only replies to clients, so a full disk does not block a failover.
// Its result is rgmanager.Done.
type StoreIntent struct {
	On cluster.NodeID
	SavedIntent
}

// Node returns the node that runs the task.
func (a StoreIntent) Node() cluster.NodeID { return a.On }

func (StoreIntent) String() string { return "store intent" }

// intentStore is the Core's progress in storing the intent.
type intentStore struct {
	latest   rgmanager.IntentStored // the event to multicast if the latest write succeeds
	writing  bool
	confirms bool      // the latest write has more than a new attendance, so the members wait for it
	retryAt  time.Time // when to retry; zero unless the latest write failed
	held     []heldReply

	nodeStates    rgmanager.NodeStates // that of the latest write
	nodeStatesDue bool                 // the manager's attendance may differ from it

	outageLimits map[cluster.NodeID]int64 // those of the latest write; a limit can end without a new revision
}

// heldReply is a successful reply that waits until enough nodes have stored a revision of the intent.
type heldReply struct {
	reply    rgmanager.Reply
	manager  *rgmanager.Manager
	revision rgmanager.Revision
	deadline time.Time
}

// changesIntent reports whether a request must be on disk before it is acknowledged.
func changesIntent(ev rgmanager.Event) bool {
	switch ev.(type) {
	case rgmanager.RebootRequest, rgmanager.ReplicaStale:
		return true
	}
	r, _ := ev.(rgmanager.Request)
	switch r.Verb {
	case cluster.Enable, cluster.Disable, cluster.ForceOff, cluster.Freeze, cluster.Unfreeze, cluster.Drain, cluster.Undrain, cluster.Lock, cluster.Unlock:
		return true
	}
	return false
}

// answer sends the reply to a request, or holds it until enough nodes have stored the change (see
// releaseReplies).
func (c *Core) answer(request rgmanager.Event, r rgmanager.Reply) {
	m := c.replica.Manager()
	_, isUpdate := rgmanager.Proposal(request)
	// The reply to a configuration update is held only if two quorums can be disjoint and nodes wait rather
	// than use stale state (Config.WaitsIfStale). In other clusters, a quorum has already staged the new file
	// on disk.
	mustBeStored := changesIntent(request) || isUpdate && m.Conf().WaitsIfStale()
	if r.Result != cluster.Success || !mustBeStored || m.Durable(m.Revision) {
		c.emit(r)
		return
	}
	deadline := c.now.Add(intentTimeout)
	if m.AwaitsDiskEpoch() {
		deadline = deadline.Add(c.Conf().QuorumDisk.Lease) // a slow disk needs two heartbeats
	}
	if m.MayResumeUnaware() {
		deadline = deadline.Add(m.Timeouts().Absence)
	}
	c.intent.held = append(c.intent.held, heldReply{r, m, m.Revision, deadline})
}

// releaseReplies sends the held replies whose changes are durable. If the quorum has changed or the wait has
// timed out, it sends the reply as a warning.
func (c *Core) releaseReplies() {
	m := c.replica.Manager()
	c.intent.held = slices.DeleteFunc(c.intent.held, func(h heldReply) bool {
		sameQuorum := m == h.manager && m.Quorate && m.Revision.Epoch == h.revision.Epoch
		switch {
		case !sameQuorum:
			h.reply.Result = cluster.Warning
			h.reply.Problem = "the cluster membership changed before the request was saved; check clustat and repeat the request"
		case m.Durable(h.revision):
		case c.now.Before(h.deadline):
			return false
		default:
			h.reply.Result = cluster.Warning
			h.reply.Problem = "the request took effect, but too few nodes have saved it and a restart may undo it; check cmand and its state directory on each node"
		}
		c.emit(h.reply)
		return true
	})
}

// syncIntent writes the intent if the copy on disk is out of date, and sends the held replies that are ready.
// Changes made during a write are combined in the next one.
func (c *Core) syncIntent() {
	c.releaseReplies()
	m, store := c.replica.Manager(), &c.intent
	if !c.InStep() || !m.Quorate || store.writing {
		return
	}
	if m.Restored(c.local) && c.persisting > 0 {
		return // a new serial beside the old roster would hide the restore
	}
	next := rgmanager.IntentStored{Node: c.local, Incarnation: m.Incarnation(c.local), Revision: m.RevisionToStore()}
	retry := !store.retryAt.IsZero() && !c.now.Before(store.retryAt)
	unchanged := next == store.latest && maps.Equal(store.outageLimits, m.OutageLimits)
	if unchanged && !retry && !c.nodeStatesChanged() {
		return
	}
	saved := SavedIntent{Format: IntentFormat, Cluster: c.Conf().Name, BootID: c.self.BootID, Intent: m.Intent(), NodeStates: m.NodeStates()}
	store.nodeStates, store.nodeStatesDue = saved.NodeStates, false
	store.outageLimits = saved.OutageLimits
	c.replica.SetNodeStates(saved.NodeStates)
	store.confirms = next != store.latest || retry
	store.latest, store.writing = next, true
	c.replica.SetIntent(saved.Intent)
	c.start(c.task(StoreIntent{c.local, saved}, ""))
}

// intentWritten processes the result of a StoreIntent.
func (c *Core) intentWritten(ev rgmanager.Event) {
	store := &c.intent
	failedBefore := !store.retryAt.IsZero()
	store.writing, store.retryAt = false, time.Time{}
	switch end, ok := ev.(rgmanager.Done); {
	case !ok || end.Error != "":
		store.retryAt = c.now.Add(intentPause)
		c.reportStoreFailure()
		if !failedBefore {
			c.log(LevelError, "cannot save the enable, disable, freeze, drain and lock settings; retrying", "err", end.Error)
		}
	case store.confirms || failedBefore:
		c.multicast(store.latest)
	}
	c.syncIntent()
	c.followRestart()
}
