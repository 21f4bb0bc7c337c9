// Package replica keeps one node's copy of the rgmanager.Manager in step with those of
// all other nodes, over an ordered channel that also tells of the membership. It is as
// pure as the manager: deliveries and the time go in, messages and actions come out.
// What the manager decides, and how that is carried out, does not matter here.
package replica

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"fangnetz/internal/core/epoch"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// Replica keeps this node's rgmanager.Manager in step with all others'. It is not
// safe for concurrent use.
//
// After a view with a newcomer nothing is decided before every member has said
// what it has (hello): its Claim, and a digest of all that was delivered to it.
// Two managers with the same digest are the same. The member with the greatest
// claim is the coordinator; a member with another digest than the coordinator's
// gives up its own manager and waits for the coordinator's snapshot.
type Replica struct {
	local  cluster.NodeID
	self   Self
	config string       // cluster.conf in force, or that this node came with
	epochs epoch.Epochs // that are on this node's disk, or about to be

	status  Status
	view    cluster.View
	manager *rgmanager.Manager          // nil: none yet; up to date while the status is Normal
	spoken  map[cluster.NodeID]Versions // by members, of those that took part in the latest view change
	latest  uint64                      // the greatest number of a quorum that one of them was told
	applied uint64                      // events that the manager has seen
	digest  [sha256.Size]byte           // over everything delivered, in order

	change  *viewChange // of the status ViewChange; else nil
	awaited string      // Recovering: key of the snapshot that is awaited; empty before the first view
	reading bool        // Recovering: the snapshot is here, and being read

	// backlog is what was delivered and the manager could not take, in order. It is
	// empty while the status is Normal.
	//
	// ViewChange: events. They are in the digest already, and are taken at the end of
	// the view change if their sender is still a member in step: else it is gone, or
	// has forgotten them.
	//
	// Recovering: all messages since the snapshot was begun, and what follows it while
	// it is being read, views too. They are delivered again when it has been read: from
	// the snapshot on the others count this member as up to date.
	backlog []cluster.Delivery

	recovering map[cluster.NodeID]string // members that await a snapshot, and its key; the same on all that are in step
	making     []string                  // keys of the snapshots that this node makes for members of this view
	audited    audit                     // the manager at the latest audit

	heard map[cluster.NodeID]time.Time // when a member was last heard
	alone time.Time                    // until then heartbeats may have been missed

	codec *Codec
	out   Output
}

// Self is what a replica tells the others of its node.
type Self struct {
	rgmanager.Member
	Boot     string           // differs each time cmand starts
	Intent   rgmanager.Intent // the latest that this node has stored
	Warm     bool             // it was stored since the host booted
	Unclean  bool             // this host went down without cmand having left
	Epochs   epoch.Epochs     // that were remembered
	Expected int              // votes, by cman_tool expected, since the host was booted; 0: as cluster.conf says
	InForce  bool             // its cluster.conf was in force in that quorum
	Versions                  // of another release, for tests; zero: Spoken
}

func (s Self) versions() Versions { return cmp.Or(s.Versions, Spoken()) }

// Output is what a delivery leads to, to be carried out in the order of the fields.
type Output struct {
	Warn     []string           // for the log
	Fatal    error              // this node cannot take part; the rest does not count
	Reset    bool               // the manager was given up: what it has begun does not count
	Config   string             // cluster.conf, to be made durable before what follows; empty: it stays
	Epochs   epoch.Epochs       // when a quorum has formed or was established, likewise; zero: they stay
	InForce  bool               // there is another configuration in force
	Send     []Message          // to be multicast
	Encoded  []byte             // likewise; nil: nothing
	Jobs     []Job              // to be begun; Finished takes their results
	Events   []rgmanager.Event  // that the manager has seen, for the log
	Actions  []rgmanager.Action // to be carried out, those of other nodes included
	Refused  []rgmanager.Event  // of this node, ErrNotYet: a member of an earlier release has joined since they were sent
	Loaded   bool               // there is a new manager, which has seen events that this node has not
	Progress json.RawMessage    // Message.Progress of a member
	Asides   []Aside            // for the daemon: no manager hears them
}

// Aside is a Message.Aside as it was delivered.
type Aside struct {
	From cluster.NodeID
	Data json.RawMessage
}

// New returns the replica of a node that starts from the text of cluster.conf.
// Codec may be nil.
func New(self Self, config string, codec *Codec) *Replica {
	return &Replica{local: self.Node, self: self, config: config, epochs: self.Epochs, codec: codec, heard: map[cluster.NodeID]time.Time{}}
}

// Manager is nil before there is one. The caller may only ask it.
func (r *Replica) Manager() *rgmanager.Manager { return r.manager }

// Config is the text of cluster.conf that is in force; before there is a
// manager, that this node came with.
func (r *Replica) Config() string { return r.config }

// Activate notes that the manager has put another configuration in force.
func (r *Replica) Activate(config string) { r.config = config }

// View is the latest membership of the channel.
func (r *Replica) View() cluster.View { return r.view }

// Members are the nodes of the view that take part: not those that were left out
// of the view change, or evicted.
func (r *Replica) Members() cluster.NodeIDs {
	return slices.DeleteFunc(slices.Clone(r.view.Members), func(id cluster.NodeID) bool { return r.manager == nil || r.manager.Member(id).Incarnation == 0 })
}

// Applied counts the events that the manager has seen.
func (r *Replica) Applied() uint64 { return r.applied }

// SetUnfenced notes for later views that this node is unfenced.
func (r *Replica) SetUnfenced() { r.self.Unfenced = true }

// SetIntent records the intent that this node offers when a quorum forms.
func (r *Replica) SetIntent(i rgmanager.Intent) { r.self.Intent, r.self.Warm = i, true }

// SetExpected notes for later views how many votes an administrator expects; 0:
// as cluster.conf says.
func (r *Replica) SetExpected(votes int) { r.self.Expected = votes }

// Deliver takes the next delivery of the channel.
func (r *Replica) Deliver(now time.Time, d cluster.Delivery) Output {
	if d.Message != nil {
		r.heard[d.Message.From] = now
	}
	r.out = Output{}
	r.handle(d)
	return r.output()
}

// output completes what a call leads to.
func (r *Replica) output() Output {
	m := r.manager
	if r.out.Fatal == nil && m != nil {
		r.remember(m.Epochs())
	}
	r.self.InForce = r.self.InForce || m != nil && m.Quorate && r.status == Normal
	return r.out
}

// remember has the numbers of the quorums written that this node was in. What it was told
// once is never taken back.
func (r *Replica) remember(e epoch.Epochs) {
	// A node whose disk has begun to fail is not asked to write to it. Its older epoch proves nothing.
	storeFailed := r.epochs.Roster.Of(r.local) == epoch.Complete && e.Roster.Of(r.local) == epoch.Lagging
	if storeFailed && e.QuorateIn == r.epochs.QuorateIn && e.Roster.HasComplete() {
		return
	}
	if e.Epoch > r.epochs.Epoch || r.manager.Quorate && e.Promised > r.epochs.Latest() {
		if r.epochs.Promised > e.Promised {
			e.Promised, e.Roster, e.QuorateIn, e.Missed = r.epochs.Promised, r.epochs.Roster, r.epochs.QuorateIn, r.epochs.Missed
		}
		r.epochs, r.out.Epochs = e, e
	}
}

// handle takes a delivery as the status wants it.
func (r *Replica) handle(d cluster.Delivery) {
	switch {
	case r.reading:
		r.backlog = append(r.backlog, d)
	case d.View != nil:
		r.enter(*d.View)
	case r.status == Recovering:
		r.recover(d)
	default:
		r.receive(*d.Message)
	}
}

func (r *Replica) send(m Message) { r.out.Send = append(r.out.Send, m) }

func (r *Replica) warn(format string, args ...any) {
	r.out.Warn = append(r.out.Warn, fmt.Sprintf(format, args...))
}

// extendDigest takes a delivery into the digest; views come from node 0.
func (r *Replica) extendDigest(from cluster.NodeID, data []byte) {
	h := sha256.New()
	h.Write(r.digest[:])
	h.Write(binary.BigEndian.AppendUint32(nil, uint32(from)))
	h.Write(data)
	h.Sum(r.digest[:0])
}

// receive takes a message in the status Normal or ViewChange.
func (r *Replica) receive(m cluster.Message) {
	r.extendDigest(m.From, m.Data)
	if key, ok := snapshotKey(m.Data); ok { // for another node, or read already
		if r.status == Normal {
			maps.DeleteFunc(r.recovering, func(_ cluster.NodeID, awaited string) bool { return awaited == key })
		}
		return
	}
	msg, err := r.codec.Decode(m.Data)
	if err != nil {
		r.warn("message from node %d: %v", m.From, err)
		return
	}
	switch {
	case msg.Aside != nil:
		r.out.Asides = append(r.out.Asides, Aside{m.From, msg.Aside})
	case msg.Hello != nil:
		r.claimed(m.From, *msg.Hello)
	case msg.Proceed != nil:
		if r.change != nil && msg.Proceed.Key == r.change.key {
			r.endViewChange()
		}
	case r.status == Normal:
		r.apply(m.From, msg)
	case msg.Event != nil: // the rest is about a view that is over
		r.backlog = append(r.backlog, cluster.Delivery{Message: &m})
	}
}

// apply takes a message that is about the manager itself.
func (r *Replica) apply(from cluster.NodeID, msg *Message) {
	if msg.Beat != 0 {
		r.out.Actions = append(r.out.Actions, r.manager.Clock(from, msg.Beat)...)
	}
	switch {
	case msg.Event != nil:
		if msg.Since > r.Protocol() {
			if from == r.local {
				r.out.Refused = append(r.out.Refused, msg.event)
			}
			return
		}
		if msg.err != nil {
			r.warn("message from node %d: %v", from, msg.err)
			return
		}
		r.step(msg.event)
	case msg.Evict != nil:
		r.evicted(*msg.Evict)
	case msg.Progress != nil:
		r.out.Progress = msg.Progress
	case msg.Audit != nil:
		r.compare(from, *msg.Audit)
	case msg.Resync != nil:
		r.resync(from, msg.Resync.Key)
	}
}

// step gives the manager its next event.
func (r *Replica) step(ev rgmanager.Event) {
	r.applied++
	r.out.Events = append(r.out.Events, ev)
	r.out.Actions = append(r.out.Actions, r.manager.Step(ev)...)
	_, expected := ev.(rgmanager.Expected)
	_, diskRead := ev.(rgmanager.DiskEpoch)
	if expected || diskRead && !r.manager.StampsDisk() { // a quorum may form now
		r.membership(rgmanager.View{}, nil)
	}
}

// synced returns the members that have a manager in step.
func (r *Replica) synced() cluster.NodeIDs {
	return slices.DeleteFunc(slices.Clone(r.view.Members), func(id cluster.NodeID) bool { return r.recovering[id] != "" })
}

// Alone reports whether other members await a snapshot that only this one can send.
func (r *Replica) Alone() bool {
	return r.status == Normal && len(r.recovering) > 0 && len(r.synced()) == 1
}

// membership tells the manager of the view, with what ev says of how that came about.
// restarted has the members that it takes for new: what they were doing does not count.
func (r *Replica) membership(ev rgmanager.View, restarted map[cluster.NodeID]rgmanager.Member) {
	r.step(r.members(ev, restarted))
}

// members completes the view as the manager hears of it.
func (r *Replica) members(ev rgmanager.View, restarted map[cluster.NodeID]rgmanager.Member) rgmanager.View {
	ev.Ring, ev.Online, ev.Quorate, ev.Protocol, ev.Latest = r.view.Ring, r.view.Online, r.view.Quorate, r.Protocol(), r.latest
	for _, id := range r.view.Members {
		if member, ok := restarted[id]; ok {
			ev.Members = append(ev.Members, member)
		} else if member := r.manager.Member(id); member.Incarnation != 0 { // else left out of the view change, or evicted
			ev.Members = append(ev.Members, member)
		}
	}
	return ev
}

// evicted has the manager see a silent member's cmand as dead.
func (r *Replica) evicted(e evict) {
	switch {
	case e.Incarnation == 0 || r.manager.Member(e.Node).Incarnation != e.Incarnation:
		return // gone already, or back already
	case e.Node == r.local:
		r.out.Fatal = errors.New("the other members evicted this node: its heartbeat timed out")
		return
	}
	ev := r.members(rgmanager.View{Left: []cluster.Departure{{Node: e.Node, Reason: cluster.ProcessDied}}}, nil)
	ev.Members = slices.DeleteFunc(ev.Members, func(m rgmanager.Member) bool { return m.Node == e.Node })
	r.step(ev)
}
