package replica

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// ViewChangeTimeout is how long a member may take to say its hello before the
// others continue without it (Replica.Timeout); three times as long if these have just
// started. It is less than
// rgmanager.GraceTime, so that a daemon that hangs costs no more than one that
// died.
const ViewChangeTimeout = 10 * time.Second

// ringStep is what corosync adds to the greatest number that the members of a new ring know.
const ringStep = 4

// viewChange collects the hellos of a view.
type viewChange struct {
	key      string
	left     []cluster.Departure // since the manager's latest view
	hellos   map[cluster.NodeID]hello
	quorate  bool // up to this view
	upToDate bool // the manager, before
	backlog  int  // length of Replica.backlog before this view
	timeouts int  // that have passed
}

// enter takes a new view. A view change begins when a member has joined, or when the
// one that was to send a snapshot may be gone.
func (r *Replica) enter(v cluster.View) {
	before := r.view
	joined := len(v.Joined) > 0 ||
		slices.ContainsFunc(v.Members, func(id cluster.NodeID) bool { return !before.Members.Has(id) })
	if !joined && len(v.Left) == 0 && v.Ring == before.Ring && slices.Equal(v.Online, before.Online) && v.Quorate == before.Quorate {
		return // nothing new, and perhaps told to this node alone
	}
	r.extendDigest(0, fmt.Appendln(nil, v.Ring, v.Online, v.Members, v.Quorate))
	r.view = v
	if r.status == Normal && !joined && len(r.recovering) == 0 {
		r.membership(rgmanager.View{Left: v.Left, Lapsed: !r.keepsQuorum(before, v)}, nil)
		return
	}
	next := &viewChange{hellos: map[cluster.NodeID]hello{}, left: v.Left, key: fmt.Sprintf("%s %v", v.Ring, v.Members),
		quorate: r.keepsQuorum(before, v), upToDate: r.status == Normal}
	if old := r.change; old != nil {
		next.left, next.quorate, next.upToDate = append(old.left, v.Left...), old.quorate && next.quorate, old.upToDate
	}
	r.status, r.change, r.making = ViewChange, next, nil
	h := r.hello()
	if h.Blank {
		r.backlog = nil // of views before this one: not all that are here have seen it
	}
	next.backlog = len(r.backlog)
	r.send(Message{Hello: h})
}

// keepsQuorum reports whether this node was in the quorum from one view to the next. It was
// if no other ring has formed between the two, for a new one has the next number; or if
// so many have come along that the others had no quorum. Else these may have decided
// without it.
func (r *Replica) keepsQuorum(before, v cluster.View) bool {
	if v.Ring.Seq <= before.Ring.Seq+ringStep {
		return before.Quorate && (r.manager == nil || r.manager.Quorate)
	}
	var along cluster.NodeIDs // of a node without cmand nothing is known
	for _, id := range before.Members {
		if v.Online.Has(id) && !slices.Contains(v.Left, cluster.Departure{Node: id, Reason: cluster.NodeDown}) {
			along = along.With(id)
		}
	}
	if !slices.ContainsFunc(v.Online, func(id cluster.NodeID) bool { return !along.Has(id) }) {
		along = before.Online // the verdict on these is the new view's
	}
	return before.Quorate && (r.manager == nil || r.manager.KeepsQuorum(before.Online, along))
}

// hello is what this node brings to the view change.
func (r *Replica) hello() *hello {
	spoken := r.self.versions()
	h := &hello{Key: r.change.key, Boot: r.self.Boot, Member: r.self.Member, Oldest: spoken.Oldest, Newest: spoken.Newest,
		Chain: slices.Clone(r.digest[:]), Applied: r.applied, Quorate: r.change.quorate, Unclean: r.self.Unclean, Epochs: r.epochs, Expected: r.self.Expected, InForce: r.self.InForce}
	if r.manager != nil {
		h.LastOp = r.manager.LastOp
	}
	h.Blank = !r.change.upToDate || !r.manager.Formed()
	if h.Blank || !h.Quorate {
		h.Intent, h.Warm = r.self.Intent, r.self.Warm
	}
	if h.Blank {
		h.Config = r.config
		if c := r.codec.Conf(r.config); c != nil {
			h.Version, h.Votes = c.Version, c.VotesOf(cluster.NodeIDs{r.local})
		}
		return h
	}
	c := r.manager.Conf()
	h.Version, h.Votes, h.CutOff = c.Version, c.VotesOf(cluster.NodeIDs{r.local}), r.manager.CutOff(r.local)
	return h
}

// claimed takes a member's hello. The last one ends the view change.
func (r *Replica) claimed(from cluster.NodeID, h hello) {
	if r.change == nil || h.Key != r.change.key || !r.view.Members.Has(from) {
		return
	}
	r.change.hellos[from] = h
	if len(r.change.hellos) == len(r.view.Members) && !r.awaitsNodes() {
		r.endViewChange()
	}
}

// awaitsNodes reports whether the cluster is just forming, and a node is still missing that
// could change how. A node in the ring whose cmand is not here yet may have a newer
// cluster.conf, acknowledged before all cmands died. It has until the view change
// times out.
func (r *Replica) awaitsNodes() bool {
	for _, h := range r.change.hellos {
		if !h.Blank {
			return false
		}
	}
	return len(r.view.Online) > len(r.view.Members) || r.change.mustWait(r.change.compatible(r.view.Members), r.codec)
}

// ViewChange returns the key of the view change that is under way; empty: none.
func (r *Replica) ViewChange() string {
	if r.change == nil {
		return ""
	}
	return r.change.key
}

// Timeout is to be called whenever the view change of that key has lasted for
// ViewChangeTimeout again: it is ended without the members that are silent. Where those
// that are heard have just started, the silent ones may be a running cluster that hangs:
// they have three times as long.
func (r *Replica) Timeout(key string) Output {
	r.out = Output{}
	if r.change == nil || r.change.key != key {
		return r.output()
	}
	r.change.timeouts++
	stateful := false
	for _, h := range r.change.hellos {
		stateful = stateful || !h.Blank
	}
	if stateful || len(r.change.hellos) == len(r.view.Members) || r.change.timeouts >= 3 {
		r.send(Message{Proceed: &proceed{Key: key}})
	}
	return r.output()
}

// endViewChange chooses which members continue together, and the coordinator: the one with
// the greatest claim. All members choose alike, from the same hellos. Each then forms the
// cluster, recovers from the coordinator's snapshot, or continues.
func (r *Replica) endViewChange() {
	change := r.change
	party := change.compatible(r.view.Members)
	if change.mustWait(party, r.codec) {
		r.warn("cannot form a cluster: the nodes run incompatible releases, and no release has quorum; %s", upgradeAdvice(change.oldestRelease()))
		return
	}
	r.change = nil
	if here, ok := change.hellos[r.local]; ok && !party.members.Has(r.local) {
		r.out.Fatal = &ReleaseError{Here: here.versions().Newest, There: party.version}
		return
	}
	r.warnExcluded(change, party)
	maps.DeleteFunc(change.hellos, func(id cluster.NodeID, _ hello) bool { return !party.members.Has(id) })
	r.setProtocol(change.hellos)
	r.latest = change.greatest(hello.Latest)
	coordinator := party.most.Node
	first := change.hellos[coordinator]
	restarted, unclean := r.compareTo(coordinator, change)
	switch _, here := change.hellos[r.local]; {
	case !here:
		r.out.Fatal = fmt.Errorf("the other members continued without this node: it did not answer in time")
		return
	case first.Blank:
		r.backlog = r.backlog[change.backlog:] // a node without a manager has not kept what came before this view
		if !r.form(first) {
			return
		}
	case r.recovering[r.local] != "":
		r.out.Reset = r.manager != nil
		r.await(change.snapshotKey(coordinator))
		return
	}
	r.status = Normal
	view := rgmanager.View{Left: change.left, LastOp: change.greatest(func(h hello) uint64 { return h.LastOp }), Unclean: unclean, Lapsed: !first.Blank && !first.Quorate}
	view.Intent, view.ColdStart = change.newestIntent()
	r.membership(view, restarted)
	backlog := r.backlog
	r.backlog = nil
	for _, d := range backlog {
		if m := d.Message; r.view.Members.Has(m.From) && r.recovering[m.From] == "" {
			if msg, err := r.codec.Decode(m.Data); err == nil {
				r.apply(m.From, msg)
			}
		}
	}
	if len(r.recovering) > 0 && coordinator == r.local {
		r.snapshot(change.snapshotKey(coordinator))
	}
}

// newestIntent returns the newest intent that a member offers, and whether this is a cold start.
func (v *viewChange) newestIntent() (newest rgmanager.Intent, coldStart bool) {
	coldStart = true
	for _, id := range slices.Sorted(maps.Keys(v.hellos)) {
		h := v.hellos[id]
		coldStart = coldStart && h.Blank && !h.Warm
		if h.Intent.Revision.Compare(newest.Revision) > 0 {
			newest = h.Intent
		}
	}
	return newest, coldStart
}

// greatest returns the greatest of a number that all members say.
func (v *viewChange) greatest(number func(hello) uint64) uint64 {
	var most uint64
	for _, h := range v.hellos {
		most = max(most, number(h))
	}
	return most
}

// compareTo notes the members whose state is not the coordinator's: they await its
// snapshot. It returns those that the manager takes for restarted, and whether the
// cluster forms of nodes that all went down without leaving.
func (r *Replica) compareTo(coordinator cluster.NodeID, change *viewChange) (restarted map[cluster.NodeID]rgmanager.Member, unclean bool) {
	first := change.hellos[coordinator]
	r.recovering = map[cluster.NodeID]string{}
	restarted, unclean = map[cluster.NodeID]rgmanager.Member{}, first.Blank
	for _, id := range r.view.Members {
		h, ok := change.hellos[id]
		switch {
		case !ok:
		case first.Blank:
			restarted[id] = h.restarted(id)
			unclean = unclean && h.Unclean
		case h.Blank || string(h.Chain) != string(first.Chain):
			r.recovering[id] = change.snapshotKey(coordinator)
			restarted[id] = h.restarted(id)
		}
	}
	return restarted, unclean
}

// snapshotKey is what only this view change's snapshot carries.
func (v *viewChange) snapshotKey(coordinator cluster.NodeID) string {
	h := v.hellos[coordinator]
	return fmt.Sprintf("%s %s %d", v.key, h.Boot, h.Applied)
}

// form makes the manager of a cluster that is forming.
func (r *Replica) form(first hello) bool {
	r.out.Reset = r.manager != nil
	m, err := rgmanager.New(first.Config)
	if err != nil {
		r.out.Fatal = err
		return false
	}
	r.manager, r.applied, r.audited = m, 0, audit{}
	r.out.Loaded = true
	m.SetEpochs(first.Epochs)
	m.ExpectedByHand = first.Expected
	r.adopt(first.Config)
	copy(r.digest[:], first.Chain) // from here on all have seen the same
	return r.out.Fatal == nil
}

// adopt puts the cluster's configuration in force here. A file with a higher version was
// edited here and not pushed: it stays, and does not count.
func (r *Replica) adopt(config string) {
	if r.codec.Conf(config).NodeByID(r.local) == nil {
		r.out.Fatal = errors.New("the active cluster.conf does not list this node")
		return
	}
	if config == r.config {
		return
	}
	r.self.InForce = false
	if here, there := r.codec.Version(r.config), r.codec.Version(config); here > there {
		r.warn("the local cluster.conf has config_version %d, but the cluster uses version %d; "+
			"run ccs_tool update to activate the local file", here, there)
	} else {
		r.out.Config = config
	}
	r.config, r.out.InForce = config, true
}
