package rgmanager

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
)

var capacitySeeds = flag.Uint64("capacity-seeds", 60, "number of random clusters in TestCapacityProperties")

// hostModel completes a manager's operations in random order. It keeps its own account of
// memory: a VM occupies a node from the moment that a start or migration is ordered.
type hostModel struct {
	*testing.T
	*rand.Rand
	m       *Manager
	usable  map[cluster.NodeID]cluster.MiB
	sizes   map[string]cluster.Size
	on      map[string]cluster.NodeIDs
	up      cluster.NodeIDs
	pending []Action
	faulty  bool // some starts and migrations fail
	moves   int
	plain   *Manager // if set, it gets the same events and must decide alike
}

func newHostModel(t *testing.T, seed uint64) *hostModel {
	h := &hostModel{T: t, Rand: rand.New(rand.NewPCG(seed, 1)), usable: map[cluster.NodeID]cluster.MiB{},
		sizes: map[string]cluster.Size{}, on: map[string]cluster.NodeIDs{}}
	var nodes, vms strings.Builder
	for id := cluster.NodeID(1); id <= 5; id++ {
		fmt.Fprintf(&nodes, `<clusternode name="n%d" nodeid="%[1]d"><fence><method name="m"><device name="d"/></method></fence></clusternode>`, id)
		h.usable[id], h.up = cluster.MiB(8+h.IntN(16)), h.up.With(id)
	}
	for i := range 6 + h.IntN(10) {
		rule := []string{"", "", `anti_affinity="soft"`, `anti_affinity="strict" anti_affinity_strict="1"`}[h.IntN(4)]
		fmt.Fprintf(&vms, `<vm name="v%d" priority="%d" domain="%s" recovery="%s" %s/>`, i, h.IntN(3), []string{"", "", "d"}[h.IntN(3)], []string{"restart", "relocate"}[h.IntN(2)], rule)
		h.sizes[fmt.Sprint("vm:v", i)] = cluster.Size{Memory: cluster.MiB(1 + h.IntN(10))}
	}
	var err error
	h.m, err = New(fmt.Sprintf(`<cluster name="c" config_version="1"><clusternodes>%s</clusternodes>
<rm placement="memory" memory_reserve="0" max_starts="%d" max_migrations="1"><failoverdomains><failoverdomain name="d" ordered="1" restricted="%d">
<failoverdomainnode name="n1" priority="1"/><failoverdomainnode name="n2" priority="2"/></failoverdomain></failoverdomains>%s</rm></cluster>`, &nodes, 1+h.IntN(3), h.IntN(2), &vms))
	if err != nil {
		t.Fatal(err)
	}
	h.view()
	return h
}

func (h *hostModel) view() {
	ev := View{Online: h.up, Quorate: true}
	for _, id := range h.up {
		ev.Members = append(ev.Members, h.m.Member(id))
	}
	h.step(ev)
}

func (h *hostModel) step(ev Event) {
	h.m.Now++
	actions := h.m.Step(ev)
	if h.plain != nil {
		h.plain.Now++
		stepPlainly(h.T, h.plain, ev, h.m, actions)
	}
	for _, a := range actions {
		switch a := a.(type) {
		case Start:
			h.occupy(a.Service, a.On)
		case Migrate:
			h.moves++
			h.occupy(a.Service, a.To)
		case Stop, Find, Probe, Fence, Wait:
		default:
			continue
		}
		h.pending = append(h.pending, a)
	}
	if h.m.violation != nil {
		h.Fatal(h.m.violation)
	}
}

// obstacle returns why a VM must not be added to a node.
func (h *hostModel) obstacle(name string, id cluster.NodeID) string {
	strict := func(name string) bool { return h.m.Services[name].conf.AntiAffinity.Strict }
	used := h.sizes[name].Memory
	for other, ids := range h.on {
		if other == name || !ids.Has(id) {
			continue
		}
		if used += h.sizes[other].Memory; strict(name) && strict(other) {
			return other + " of its strict group is there"
		}
	}
	if used > h.usable[id] {
		return fmt.Sprintf("%s of %s are allocated", used, h.usable[id])
	}
	return ""
}

func (h *hostModel) occupy(name string, id cluster.NodeID) {
	if why := h.obstacle(name, id); why != "" {
		h.Fatalf("%s was placed on node %d, but %s", name, id, why)
	}
	h.on[name] = h.on[name].With(id)
}

func (h *hostModel) vacate(name string, id cluster.NodeID) { h.on[name] = h.on[name].Without(id) }

// complete finishes at most n operations.
func (h *hostModel) complete(n int) {
	for ; n > 0 && len(h.pending) > 0; n-- {
		i := h.IntN(len(h.pending))
		a := h.pending[i]
		h.pending = slices.Delete(h.pending, i, i+1)
		h.step(h.result(a))
	}
}

func (h *hostModel) result(a Action) Event {
	failure := ""
	if h.faulty && h.IntN(6) == 0 {
		failure = "injected"
	}
	switch a := a.(type) {
	case Probe:
		return Probed{Op: a.Op, Node: a.On, Measurement: Measurement{Host: &HostSize{Size: cluster.Size{Memory: h.usable[a.On]}}, Sizes: h.sizes}}
	case Find:
		ev := Found{Node: a.On}
		for _, q := range a.Services {
			ev.Services = append(ev.Services, FindResult{Op: q.Op, Running: h.on[q.Service].Has(a.On)})
		}
		return ev
	case Start:
		return Done{Op: a.Op, Node: a.On, Error: failure}
	case Stop:
		h.vacate(a.Service, a.On)
		return Done{Op: a.Op, Node: a.On}
	case Migrate:
		if failure != "" || !h.on[a.Service].Has(a.To) {
			h.vacate(a.Service, a.To)
			return Done{Op: a.Op, Node: a.On, Error: "failed", Running: true}
		}
		h.vacate(a.Service, a.On)
		return Done{Op: a.Op, Node: a.On}
	case Fence:
		return Fenced{Op: a.Op, Victim: a.Victim}
	}
	return Elapsed{Wait: a.(Wait).ID}
}

func (h *hostModel) settle() {
	if h.complete(10000); len(h.pending) > 0 {
		h.Fatalf("the cluster does not come to rest: %v", h.pending)
	}
}

func (h *hostModel) powerOff(id cluster.NodeID) {
	for name := range h.on {
		h.vacate(name, id)
	}
	h.pending = slices.DeleteFunc(h.pending, func(a Action) bool {
		if move, ok := a.(Migrate); ok && move.On == id {
			h.vacate(move.Service, move.To)
		}
		return a.Node() == id
	})
	h.up = h.up.Without(id)
	h.view()
}

// disturb causes one random failure or request.
func (h *hostModel) disturb() {
	s, id := h.m.order[h.IntN(len(h.m.order))], cluster.NodeID(1+h.IntN(5))
	switch choice := h.IntN(10); {
	case h.m.node(id).down():
		h.up = h.up.With(id)
		h.view()
	case choice == 0 && len(h.up) > 3:
		h.powerOff(id)
	case choice == 1:
		h.step(Broken{Node: s.Owner, Service: s.name, Op: s.LastOp})
	case choice < 5:
		h.step(Request{From: h.up[0], Target: id, Verb: []cluster.Verb{cluster.Drain, cluster.Undrain, cluster.Undrain, cluster.Rebalance}[h.IntN(4)]})
	default:
		verb := []cluster.Verb{cluster.Enable, cluster.Enable, cluster.Disable, cluster.Relocate, cluster.Migrate, cluster.Restart}[h.IntN(6)]
		h.step(Request{From: h.up[0], Verb: verb, Service: s.name, Target: id * cluster.NodeID(h.IntN(2))})
	}
}

// checkNoneWaitsInVain fails if an enabled VM is stopped although a node could run it.
func (h *hostModel) checkNoneWaitsInVain() {
	for _, s := range h.m.order {
		for _, id := range h.m.eligible() {
			if s.State == cluster.Stopped && (id <= 2 || !s.domain.Restricted) && h.obstacle(s.name, id) == "" {
				h.Fatalf("%s is stopped but fits on node %d; it waits for %v", s.name, id, s.AwaitsCapacity)
			}
		}
	}
}

// checkForecast powers a node off and compares the outcome with the protection report.
func (h *hostModel) checkForecast(id cluster.NodeID) {
	before, _ := h.m.Snapshot()
	report, err := h.m.Protection("")
	if after, _ := h.m.Snapshot(); err != nil || !bytes.Equal(before, after) {
		h.Fatalf("the report failed or changed the state: %v", err)
	}
	report.Risks = filter(report.Risks, func(r cluster.Risk) bool { return r.Node == h.m.nodeName(id) })
	started := filter(h.m.Names(), func(name string) bool { return len(h.on[name]) > 0 })
	h.powerOff(id)
	h.settle()
	if lost := filter(started, func(name string) bool { return len(h.on[name]) == 0 }); !slices.Equal(lost, report.Unprotected()) {
		h.Fatalf("the failure of node %d left %v stopped; the report said %v", id, lost, report.Risks)
	}
}

// TestCapacityProperties checks that no start or migration exceeds a node's memory or breaks a
// strict rule, that no VM waits while it fits, that a second rebalance moves nothing, that the
// protection report predicts a real failure, and that the caches change no decision.
func TestCapacityProperties(t *testing.T) {
	for seed := range *capacitySeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := newHostModel(t, seed)
			if seed%4 < 2 {
				h.plain = uncachedCopy(t, h.m)
			}
			h.settle()
			h.faulty = seed%2 == 1
			for range 40 {
				h.disturb()
				h.complete(h.IntN(15))
			}
			if h.settle(); !h.faulty {
				h.checkNoneWaitsInVain()
			}
			h.faulty = false
			for range 2 {
				h.moves = 0
				h.step(Request{From: h.up[0], Verb: cluster.Rebalance})
				h.settle()
			}
			if h.moves > 0 || h.m.Rebalance != nil {
				t.Fatalf("the second rebalance moved %d VMs, or did not end", h.moves)
			}
			if len(h.up) > 3 {
				h.checkForecast(h.up[h.IntN(len(h.up))])
			}
		})
	}
}

// TestSizesConverge lets two nodes disagree about a VM. Their reports must come to an end.
func TestSizesConverge(t *testing.T) {
	for owner, want := range []cluster.MiB{200, 100, 200} {
		m := large(t, 2, 1)
		m.Services["vm:vm0"].Owner = cluster.NodeID(owner)
		for i, id := range []cluster.NodeID{2, 1, 2, 1} {
			news := m.News(id, Measurement{Sizes: map[string]cluster.Size{"vm:vm0": {Memory: 100 * cluster.MiB(id)}}})
			if m.Step(Measured{id, news}); i >= 2 && !news.IsZero() {
				t.Errorf("owner %d: node %d keeps reporting", owner, id)
			}
		}
		if got := m.Status(1).Services[0].Size.Memory; got != want {
			t.Errorf("owner %d: the size is %s, want %s", owner, got, want)
		}
	}
}

// policies runs a benchmark under both policies, with 32 nodes and 1,000 VMs that fill them to 80%.
func policies(b *testing.B, bench func(*testing.B, *Manager)) {
	for _, policy := range []string{"count", "memory"} {
		m := large(b, 32, 1000)
		text := strings.NewReplacer("<rm>", `<rm placement="`+policy+`">`, ` domain="`, ` unused="`).Replace(m.Config)
		if err := m.load(text); err != nil {
			b.Fatal(err)
		}
		for _, n := range m.Nodes {
			n.Size.Memory = 160 << 10
		}
		for i, s := range m.order {
			s.Demand.Memory = cluster.MiB(1+i%7) << 10
		}
		m.index()
		b.Run("placement="+policy, func(b *testing.B) { bench(b, m) })
	}
}

// BenchmarkPlacement measures the decision that places all VMs of a fenced node, and with
// recovery-ns also all events until they have started.
func BenchmarkPlacement(b *testing.B) {
	policies(b, func(b *testing.B, m *Manager) {
		var rest time.Duration
		for b.Loop() {
			b.StopTimer()
			t, err := m.forecast()
			if err != nil {
				b.Fatal(err)
			}
			b.StartTimer()
			t.m.node(32).Online = false
			t.m.setNodeState(32, unknown)
			t.m.abandonNode(32)
			t.m.confirmDown(32)
			t.m.finishStep()
			b.StopTimer()
			began := time.Now()
			t.take(t.m.actions)
			t.run()
			if rest += time.Since(began); len(t.Steps) != 31 {
				b.Fatalf("%d starts, want 31", len(t.Steps))
			}
			b.StartTimer()
		}
		b.ReportMetric(float64(b.Elapsed()+rest)/float64(b.N), "recovery-ns")
	})
}

// BenchmarkProtection measures the whole report, including the copy of the state that cmand makes.
func BenchmarkProtection(b *testing.B) {
	policies(b, func(b *testing.B, m *Manager) {
		for b.Loop() {
			state, _ := m.Snapshot()
			copied, err := Restore(state)
			if err != nil {
				b.Fatal(err)
			}
			if report, err := copied.Protection(""); err != nil || report.Services != 1000 {
				b.Fatalf("examined %d services: %v", report.Services, err)
			}
		}
	})
}
