package placement

import (
	"math/rand/v2"
	"slices"
	"testing"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

type host struct {
	Node
	peers, services int
	memory          int64
	busy            bool
}

// hosts implements Facts. A node that it lacks is idle and healthy.
type hosts map[cluster.NodeID]host

func (h hosts) Node(id cluster.NodeID) Node {
	n := h[id].Node
	n.ID = id
	return n
}
func (h hosts) Fitness(id cluster.NodeID) Fitness { return h[id].Fitness }
func (h hosts) Peers(id cluster.NodeID) int       { return h[id].peers }
func (h hosts) Memory(id cluster.NodeID) int64    { return h[id].memory }
func (h hosts) Services(id cluster.NodeID) int    { return h[id].services }
func (h hosts) CanStart(id cluster.NodeID) bool   { return !h[id].busy }

var three = cluster.NodeIDs{1, 2, 3}

// oneThenTwo returns a domain that has node 1 with a higher priority than node 2.
func oneThenTwo(d conf.FailoverDomain) *Domain {
	return &Domain{d, []domainNode{{1, 1, true}, {2, 2, true}}}
}

func TestDomainScores(t *testing.T) {
	for name, tt := range map[string]struct {
		domain *Domain
		owner  cluster.NodeID
		want   []Score // of nodes 1 to 3
	}{
		"no domain":  {&Domain{}, 0, []Score{Best, Best, Best}},
		"unordered":  {oneThenTwo(conf.FailoverDomain{}), 0, []Score{Best, Best, Good}},
		"ordered":    {oneThenTwo(conf.FailoverDomain{Ordered: true}), 2, []Score{Best, Better, Good}},
		"restricted": {oneThenTwo(conf.FailoverDomain{Restricted: true}), 0, []Score{Best, Best, Illegal}},
		"nofailback": {oneThenTwo(conf.FailoverDomain{Ordered: true, NoFailback: true}), 2, []Score{Better, Best, Good}},
	} {
		for i, id := range three {
			if got, _ := tt.domain.Score(id, tt.owner, three); got != tt.want[i] {
				t.Errorf("%s: Score(%d) = %s; want %s", name, id, got, tt.want[i])
			}
		}
	}
}

func TestFitNamesTheFirstRule(t *testing.T) {
	for _, tt := range []struct {
		node Node
		want reason.Code
		full bool
	}{
		{Node{Fitness: Failing}, "", false},
		{Node{NoCapacity: NoMemory}, NoMemory, true},
		{Node{NoCapacity: NoMemory, Fitness: Hanging}, NotReady, false},
		{Node{Fitness: Hanging, AwaitsLibvirt: true}, NoLibvirt, false},
		{Node{NoCapacity: NoMemory, Rival: "vm:b"}, Exclusive, false},
		{Node{Rival: "vm:b", Unavailable: "drained"}, "drained", false},
	} {
		tt.node.ID = 1
		v := Fit(Service{Domain: &Domain{}}, tt.node, three)
		if v.Rule != tt.want || v.Full != tt.full || v.Allowed() != (tt.want == "") {
			t.Errorf("Fit(%+v) = %+v; want the rule %q and Full = %t", tt.node, v, tt.want, tt.full)
		}
	}
}

func TestDomainChoosesAmongTheShortlist(t *testing.T) {
	s := Service{Domain: oneThenTwo(conf.FailoverDomain{Ordered: true}), Grouped: true, Constrained: true}
	for want, first := range map[reason.Code]host{
		NotReady:     {Node: Node{Fitness: Lacking}},
		AntiAffinity: {peers: 1},
		NoMemory:     {Node: Node{NoCapacity: NoMemory}},
	} {
		rate := Rate(s, hosts{1: first}, three)
		if rate(1).Rule != want || rate(2).Score != Best {
			t.Errorf("verdicts %+v and %+v; want node 1 demoted by %q, and node 2 best", rate(1), rate(2), want)
		}
	}
}

func TestStart(t *testing.T) {
	const maxStarts = 2
	for name, tt := range map[string]struct {
		hosts       hosts
		constrained bool
		want        cluster.NodeID
	}{
		"the first of equals":             {hosts{}, false, 1},
		"the fewest services":             {hosts{1: {services: 1}}, false, 2},
		"a free node with one more":       {hosts{1: {busy: true}, 2: {services: 1}, 3: {services: 1}}, false, 2},
		"a busy node with far fewer":      {hosts{1: {busy: true}, 2: {services: 2}, 3: {services: 2}}, false, 0},
		"all busy":                        {hosts{1: {busy: true}, 2: {busy: true}, 3: {busy: true}}, false, 0},
		"memory before slots and numbers": {hosts{1: {memory: 9}, 2: {memory: 9}, 3: {busy: true, services: 5}}, true, 3},
	} {
		if got := Start(Service{Constrained: tt.constrained}, tt.hosts, three, maxStarts); got != tt.want {
			t.Errorf("%s: Start = %d; want %d", name, got, tt.want)
		}
	}
}

// Move agrees with a sort of the allowed nodes by their keys.
func TestMoveAgainstSorting(t *testing.T) {
	rng, all := rand.New(rand.NewPCG(1, 2)), cluster.NodeIDs{1, 2, 3, 4}
	for range 5000 {
		h := hosts{}
		for _, id := range all {
			h[id] = host{Node: Node{Fitness: []Fitness{Healthy, Healthy, Lacking, Hanging}[rng.IntN(4)]},
				peers: rng.IntN(2), services: rng.IntN(2), memory: rng.Int64N(2)}
		}
		d := oneThenTwo(conf.FailoverDomain{Ordered: rng.IntN(2) == 0, Restricted: rng.IntN(2) == 0})
		key := func(id cluster.NodeID) []int {
			score, _ := d.Score(id, 0, all)
			return []int{int(h[id].Fitness), h[id].peers, -int(score), int(h[id].memory), h[id].services, -int(id)}
		}
		var want cluster.NodeID
		for _, id := range all {
			allowed := h[id].Fitness != Hanging && (id <= 2 || !d.Restricted)
			if allowed && (want == 0 || slices.Compare(key(id), key(want)) < 0) {
				want = id
			}
		}
		if got := Move(Service{Domain: d, Grouped: true, Constrained: true}, h, all, all); got != want {
			t.Fatalf("Move in %+v with %+v = %d; want %d", d, h, got, want)
		}
	}
}
