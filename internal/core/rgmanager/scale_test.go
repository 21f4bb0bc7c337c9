package rgmanager

import (
	"bytes"
	"fmt"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"

	"golang.org/x/sys/unix"
)

// crowd describes a cluster with memory placement, in which every VM belongs to an anti-affinity group.
type crowd struct {
	name   string
	group  func(vm int) string // attributes of a VM
	memory int                 // of a node, in percent of what its VMs need
}

func strictPairs(vm int) string {
	return fmt.Sprintf(`anti_affinity="g%d" anti_affinity_strict="1"`, vm/2)
}

var crowds = []crowd{
	{"pairs", strictPairs, 150},
	{"three-groups", func(vm int) string { return fmt.Sprintf(`anti_affinity="g%d"`, vm%3) }, 150},
	{"full", strictPairs, 104},
}

func (c crowd) build(t testing.TB, nodes, vms int) *Manager {
	m, vm := large(t, nodes, vms), -1
	text := regexp.MustCompile(`domain="d\d+"`).ReplaceAllStringFunc(m.Config, func(string) string { vm++; return c.group(vm) })
	if err := m.load(strings.Replace(text, "<rm>", `<rm placement="memory" memory_reserve="0">`, 1)); err != nil {
		t.Fatal(err)
	}
	for i, s := range m.order {
		s.Demand = demand{cluster.Size{Memory: cluster.MiB(1+i%7) << 10, CPUs: 1}, s.Owner}
	}
	for _, n := range m.Nodes {
		n.Size.Memory = cluster.MiB(4 << 10 * vms / nodes * c.memory / 100)
	}
	m.index()
	return m
}

// evacuations return the event that begins to empty the last node.
var evacuations = []struct {
	name  string
	begin func(*Manager) Event
}{
	{"failover", func(m *Manager) Event {
		last := cluster.NodeID(len(m.Nodes))
		ev := View{Ring: cluster.RingID{Node: 1, Seq: 8}, Quorate: true}
		for id := cluster.NodeID(1); id < last; id++ {
			ev.Members, ev.Online = append(ev.Members, m.Member(id)), append(ev.Online, id)
		}
		m.Step(ev)
		return Fenced{Op: m.withIncarnation(m.fenceAction(last)).(Fence).Op, Victim: last}
	}},
	{"drain", func(m *Manager) Event {
		return Request{ID: "1", From: 1, Verb: cluster.Drain, Target: cluster.NodeID(len(m.Nodes))}
	}},
}

// playOut applies an event and lets all operations succeed. The new owner of a VM reports its size and that it
// has stored its record. playOut returns the number of VMs that were started or migrated.
func playOut(m *Manager, first Event, step func(Event) []Action) (moved int) {
	todo := step(first)
	arrived := func(done Done, name string, on cluster.NodeID) {
		moved++
		size := Measurement{Sizes: map[string]cluster.Size{name: m.Services[name].Demand.Size}}
		for _, ev := range []Event{done, Measured{on, size}, RecordsReported{Node: on}} {
			todo = append(todo, step(ev)...)
		}
	}
	for len(todo) > 0 {
		a := todo[0]
		todo = todo[1:]
		switch a := a.(type) {
		case Find:
			ev := Found{Node: a.On}
			for _, q := range a.Services {
				ev.Services = append(ev.Services, FindResult{Op: q.Op})
			}
			todo = append(todo, step(ev)...)
		case Start:
			arrived(Done{Op: a.Op, Node: a.On}, a.Service, a.On)
		case Migrate:
			arrived(Done{Op: a.Op, Node: a.On}, a.Service, a.To)
		}
	}
	return moved
}

func uncachedCopy(t testing.TB, m *Manager) *Manager {
	state, err := m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	plain, err := Restore(state)
	if err != nil {
		t.Fatal(err)
	}
	plain.uncached = true
	return plain
}

// stepPlainly applies an event to a manager that reads all services for every decision. It must return the
// actions that `cached` has returned, and allocate the same memory.
func stepPlainly(t *testing.T, plain *Manager, ev Event, cached *Manager, actions []Action) {
	plain.rank()
	if want := plain.Step(ev); !reflect.DeepEqual(actions, want) {
		t.Fatalf("after %v, the actions are\n%v; the plain computation gives\n%v", ev, actions, want)
	}
	for _, id := range plain.nodeIDs() {
		if got, want := cached.capacity(id), plain.capacity(id); !reflect.DeepEqual(got, want) {
			t.Fatalf("after %v, node %d has %+v; want %+v", ev, id, got, want)
		}
	}
	plain.rank()
	if !slices.EqualFunc(cached.ranked, plain.ranked, func(a, b *service) bool { return a.name == b.name }) {
		t.Fatalf("after %v, the services are not sorted by rank", ev)
	}
}

// TestCachesChangeNoDecision empties a node with long queues, while VMs change their size.
// TestCapacityProperties makes the same comparison among random faults.
func TestCachesChangeNoDecision(t *testing.T) {
	for _, c := range crowds {
		for _, e := range evacuations {
			t.Run(c.name+"/"+e.name, func(t *testing.T) {
				m := c.build(t, 4, 120)
				first := e.begin(m)
				plain, events := uncachedCopy(t, m), 0
				step := func(ev Event) []Action {
					actions := m.Step(ev)
					stepPlainly(t, plain, ev, m, actions)
					return actions
				}
				moved := playOut(m, first, func(ev Event) []Action {
					actions := step(ev)
					if events++; events%5 != 0 {
						return actions
					}
					s := m.order[events*7%len(m.order)]
					size := cluster.Size{Memory: cluster.MiB(1+events%3) << 10}
					return append(actions, step(Measured{s.Demand.By, Measurement{Sizes: map[string]cluster.Size{s.name: size}}})...)
				})
				got, _ := m.Snapshot()
				if want, _ := plain.Snapshot(); moved == 0 || !bytes.Equal(got, want) {
					t.Errorf("%d VMs have moved; the states are equal: %t", moved, bytes.Equal(got, want))
				}
			})
		}
	}
}

// cpuTime returns the CPU time of the calling thread. It is close to the elapsed time on an idle machine.
func cpuTime(b *testing.B) time.Duration {
	var used unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &used); err != nil {
		b.Fatal(err)
	}
	return time.Duration(used.Nano())
}

// BenchmarkGrowth measures the CPU time of all decisions of a failover and of a drain on 16 nodes, with memory placement and
// anti-affinity. It alternates between 1,000 and 10,000 VMs, and reports the medians and their ratio.
func BenchmarkGrowth(b *testing.B) {
	const nodes = 16
	for _, c := range crowds {
		for _, e := range evacuations {
			b.Run(c.name+"/"+e.name, func(b *testing.B) {
				runtime.LockOSThread()
				defer runtime.UnlockOSThread()
				times := map[int][]float64{}
				for b.Loop() {
					for _, vms := range []int{1000, 10000} {
						m := c.build(b, nodes, vms)
						first := e.begin(m)
						runtime.GC()
						began := cpuTime(b)
						moved := playOut(m, first, m.Step)
						times[vms] = append(times[vms], (cpuTime(b)-began).Seconds()*1000)
						if all := moved == vms/nodes; moved == 0 || all != (c.name != "full") {
							b.Fatalf("%d of %d VMs have moved", moved, vms/nodes)
						}
					}
				}
				median := func(vms int) float64 { return slices.Sorted(slices.Values(times[vms]))[len(times[vms])/2] }
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(median(1000), "1000-VMs-ms")
				b.ReportMetric(median(10000), "10000-VMs-ms")
				b.ReportMetric(median(10000)/median(1000), "factor")
			})
		}
	}
}

// TestDrainAwaitsQueuedMoves drains a node while a migration between other nodes holds the only slots.
func TestDrainAwaitsQueuedMoves(t *testing.T) {
	m := large(t, 3, 3)
	if err := m.load(strings.Replace(m.Config, "<rm>", `<rm max_migrations="1">`, 1)); err != nil {
		t.Fatal(err)
	}
	m.index()
	m.Step(Request{ID: "1", From: 1, Verb: cluster.Migrate, Service: "vm:vm0", Target: 2})
	m.Step(Request{ID: "2", From: 1, Verb: cluster.Drain, Target: 3})
	if j := m.Services["vm:vm2"].Job; j == nil || j.Phase != queued {
		t.Fatalf("the job of vm:vm2 is %v; want a queued migration", j)
	}
	if actions := m.Step(Measured{Node: 1}); m.node(3).Drain == nil {
		t.Errorf("the drain has ended before its migration: %v", actions)
	}
}
