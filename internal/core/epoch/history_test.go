package epoch

import (
	"slices"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// host is one node of a pair.
type host struct {
	up, fenced bool
	reported   bool   // it has reported its records and confirmed the latest join
	epochs     Epochs // on its disk
	changes    int    // how many changes of the durable state it has stored
}

// pair models a cluster of two nodes, each of which has enough votes alone. It calls the Tracker
// as the manager does. A copy is an independent cluster.
type pair struct {
	conf  *conf.Config
	hosts [2]host
	disk  cluster.EpochStamp

	tracker Tracker
	ring    cluster.RingID
	quorate bool
	changes int // in the memory of the members

	acknowledged int // changes that an administrator was told are safe
}

func (p *pair) view() View {
	v := View{Conf: p.conf, Ring: p.ring, Quorate: p.quorate}
	for i, h := range p.hosts {
		v.Nodes = append(v.Nodes, Node{ID: cluster.NodeID(i + 1), Online: h.up, Member: h.up, Down: h.fenced,
			HasIntent: h.reported && h.changes == p.changes, Unreported: h.up && !h.reported})
	}
	v.Missing = func(id cluster.NodeID) Missing {
		lacks := p.hosts[id-1].changes < p.changes
		return Missing{Any: lacks, Obtainable: lacks}
	}
	return v
}

// toggle starts a node, or cuts its power.
func (p *pair) toggle(i int) {
	h, other := &p.hosts[i], &p.hosts[1-i]
	before := p.view()
	h.up, h.fenced, h.reported = !h.up, false, h.reported && h.up
	var left cluster.NodeIDs
	switch {
	case !h.up && !other.up:
		p.quorate, other.fenced = false, false
		return
	case !h.up:
		left = cluster.NodeIDs{cluster.NodeID(i + 1)}
	case !other.up || !p.quorate && h.epochs.Epoch > p.tracker.Epoch: // the node with the newer state coordinates
		p.tracker, p.changes = Tracker{Epochs: h.epochs}, h.changes
	case before.ProvesByRoster():
		other.reported = false // the join begins a revision of the intent
	}
	p.ring.Seq++
	p.tracker.ViewChanges(before, p.ring, true, nil)
	p.changeView(left)
}

func (p *pair) changeView(left cluster.NodeIDs) {
	var latest uint64
	for _, h := range p.hosts {
		if h.up {
			latest = max(latest, h.epochs.Latest())
		}
	}
	if p.quorate && !p.tracker.LostSyncedNodes(p.view()) {
		p.tracker.MembersChanged(p.view(), left, latest)
		return
	}
	p.quorate = false
	verdict := p.tracker.Prove(p.view(), latest)
	if verdict == ReadDisk {
		p.tracker.DiskRead(p.view(), p.ring, p.disk)
		p.tracker.ViewChanges(p.view(), p.ring, true, nil)
		verdict = p.tracker.Prove(p.view(), latest)
	}
	if p.quorate = verdict == Current; p.quorate {
		p.tracker.Form(p.view(), latest)
	}
}

// store has the members write the epochs and the changes to their disks.
func (p *pair) store() {
	p.tracker.Establish()
	for i := range p.hosts {
		if h := &p.hosts[i]; h.up {
			h.epochs, h.changes, h.reported = p.tracker.Epochs, p.changes, true
		}
	}
}

// stamp writes the quorum disk and reads it back. The members store the epoch first.
func (p *pair) stamp() {
	p.store()
	p.disk = p.disk.Merge(p.tracker.EpochStamp())
	p.tracker.DiskRead(p.view(), p.ring, p.disk)
}

func (p *pair) fence() {
	for i := range p.hosts {
		p.hosts[i].fenced = !p.hosts[i].up
	}
}

func (p *pair) change() {
	p.changes++
	p.tracker.StateChanged(p.view())
}

var moves = map[string]func(*pair){
	"toggle1": func(p *pair) { p.toggle(0) }, "toggle2": func(p *pair) { p.toggle(1) },
	"store": (*pair).store, "stamp": (*pair).stamp, "fence": (*pair).fence, "change": (*pair).change,
}

// after returns the cluster after some moves.
func (p pair) after(names ...string) pair {
	for _, name := range names {
		moves[name](&p)
		p.tracker.AfterEvent(p.view())
		unstored := slices.ContainsFunc(p.view().Nodes, func(n Node) bool { return n.Member && !n.HasIntent })
		if p.quorate && !unstored && p.tracker.Durable(p.view()) {
			p.acknowledged = max(p.acknowledged, p.changes)
		}
	}
	return p
}

// possibleMoves omits the moves that need quorum or a quorum disk, if there is none.
func (p pair) possibleMoves() []string {
	switch {
	case !p.quorate:
		return []string{"toggle1", "toggle2"}
	case p.conf.QuorumDisk == nil:
		return []string{"toggle1", "toggle2", "store", "fence", "change"}
	}
	return []string{"toggle1", "toggle2", "store", "fence", "change", "stamp"}
}

// settle lets a quorum finish its work. Each round can begin an epoch that the next one stores.
func (p pair) settle() pair {
	for range 3 {
		if p = p.after("fence", "store"); p.conf.QuorumDisk != nil {
			p = p.after("stamp")
		}
	}
	return p
}

// eachPair runs a test on a running pair with each kind of proof.
func eachPair(t *testing.T, test func(*testing.T, pair)) {
	for name, quorum := range map[string]string{
		"disk":     `<quorumd label="q"/>`,
		"arbiter":  `<arbiter host="third"/>`,
		"two_node": `<cman two_node="1" expected_votes="1" stale_state="wait"/>`,
	} {
		t.Run(name, func(t *testing.T) {
			doc, err := conf.Parse("cluster.conf", []byte(`<cluster name="c" config_version="1">`+quorum+
				`<clusternodes><clusternode name="n1" nodeid="1"/><clusternode name="n2" nodeid="2"/></clusternodes></cluster>`))
			if err != nil {
				t.Fatal(err)
			}
			c, _ := doc.Config()
			test(t, pair{conf: c}.after("toggle1", "toggle2").settle())
		})
	}
}

// In every history of up to seven moves, each quorum has all acknowledged changes, and two
// nodes that are up have quorum.
func TestNoQuorumOnOldState(t *testing.T) {
	eachPair(t, func(t *testing.T, start pair) {
		outdated := 0
		var explore func(p pair, history []string)
		explore = func(p pair, history []string) {
			switch {
			case p.quorate && p.changes < p.acknowledged:
				t.Fatalf("after %v, the quorum has %d of %d acknowledged changes", history, p.changes, p.acknowledged)
			case !p.quorate && p.hosts[0].up && p.hosts[1].up:
				t.Fatalf("after %v, both nodes are up without quorum", history)
			case p.changes < p.acknowledged:
				outdated++
			}
			if len(history) < 7 {
				for _, move := range p.possibleMoves() {
					explore(p.after(move), append(history, move))
				}
			}
		}
		if explore(start, nil); outdated == 0 {
			t.Error("no history starts a node that has missed a change")
		}
	})
}

func TestLastNodeRestartsAlone(t *testing.T) {
	eachPair(t, func(t *testing.T, p pair) {
		off := p.after("toggle2", "change").settle().after("toggle1")
		if !off.after("toggle1").quorate {
			t.Error("the node that ran last waits")
		}
		if off.after("toggle2").quorate {
			t.Error("the node that has missed a change has quorum")
		}
	})
}

// Only the quorum disk can show that a later quorum has changed nothing.
func TestNodeThatMissedNothing(t *testing.T) {
	eachPair(t, func(t *testing.T, p pair) {
		got := p.after("toggle2").settle().after("toggle1", "toggle2").quorate
		if want := p.conf.QuorumDisk != nil; got != want {
			t.Errorf("quorate = %t; want %t", got, want)
		}
	})
}

func TestOverrideLastsForOneRing(t *testing.T) {
	eachPair(t, func(t *testing.T, p pair) {
		p = p.after("toggle2", "change").settle().after("toggle1", "toggle2")
		p.tracker.Override(p.view())
		if got := p.tracker.Prove(p.view(), 0); got != Unproven {
			t.Errorf("verdict after the override = %d; want Unproven", got)
		}
		p.tracker.ViewChanges(p.view(), cluster.RingID{Seq: p.ring.Seq + 1}, true, nil)
		if got := p.tracker.Prove(p.view(), 0); got != Wait && got != ReadDisk {
			t.Errorf("verdict in the next ring = %d; want Wait or ReadDisk", got)
		}
	})
}
