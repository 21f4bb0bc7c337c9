package balance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"fangnetz/internal/model/cluster"
)

func anywhere(string, cluster.NodeID) bool { return true }

// steady returns a node whose VMs have always had the given uses, in tenths of a CPU. The VMs are named "NODE.INDEX".
func steady(id cluster.NodeID, cpus Use, tenths ...Use) *Node {
	n, sum := &Node{ID: id}, Use(0)
	for i, use := range tenths {
		vm := VM{Name: fmt.Sprintf("%d.%d", id, i)}
		vm.Add(use * CPU / 10)
		n.Place(vm)
		sum += vm.Last
	}
	for range BusySamples {
		n.Add(Sample{Capacity: cpus * CPU, Used: sum}, sum, 85)
	}
	return n
}

func TestBest(t *testing.T) {
	lull, backup, doubtful := steady(2, 10), steady(2, 10), steady(2, 10)
	lull.Place(VM{"nightly", Figure{Long: 7 * CPU}})
	backup.Add(Sample{Capacity: 10 * CPU, Used: 7 * CPU}, 0, 85)
	doubtful.Doubtful = true
	for _, c := range []struct {
		name, want string
		nodes      []*Node
	}{
		{"the VM that evens out most", "1.1>2", []*Node{steady(1, 10, 10, 30, 55), steady(2, 10, 30)}},
		{"the idler target", "1.0>3", []*Node{steady(1, 10, 10, 85), steady(2, 10, 30), steady(3, 10, 20)}},
		{"at the threshold", ">0", []*Node{steady(1, 10, 40, 45), steady(2, 10)}},
		{"the problem would only move", ">0", []*Node{steady(1, 10, 88), steady(2, 10)}},
		{"a larger target", "1.0>2", []*Node{steady(1, 10, 88), steady(2, 20)}},
		{"an idle VM", ">0", []*Node{steady(1, 10, 2, 95), steady(2, 10)}},
		{"a small VM of a large node", "1.0>2", []*Node{steady(1, 128, 15, 1200), steady(2, 128)}},
		{"a target that is nearly busy", ">0", []*Node{steady(1, 10, 5, 95), steady(2, 10, 80)}},
		{"a target in a lull", ">0", []*Node{steady(1, 10, 50, 50), lull}},
		{"a target with other work", ">0", []*Node{steady(1, 10, 50, 50), backup}},
		{"a doubtful target comes last", "1.0>3", []*Node{steady(1, 10, 50, 50), doubtful, steady(3, 10, 30)}},
		{"but is tried", "1.0>2", []*Node{steady(1, 10, 50, 50), doubtful}},
	} {
		if m := Best(c.nodes, anywhere); fmt.Sprintf("%s>%d", m.VM, m.To) != c.want {
			t.Errorf("%s: got %+v, want %s", c.name, m, c.want)
		}
	}
}

func TestBusyNeedsConsecutiveSamples(t *testing.T) {
	var h Host
	for i, used := range []Use{9, 9, 8, 9, 9, 9, 9, 8} {
		h.Add(Sample{Capacity: 10 * CPU, Used: used * CPU}, 0, 85)
		if want := i == 5 || i == 6; h.Busy() != want {
			t.Errorf("sample %d: busy is %v", i, !want)
		}
	}
}

// Under steady load, the migrations end by themselves, even without the rest of an hour.
func TestSteadyLoadSettles(t *testing.T) {
	total := 0
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 69))
		uses := make([][]Use, 2+r.IntN(5))
		for range 6 * len(uses) {
			i := r.IntN(len(uses))
			uses[i] = append(uses[i], Use(r.IntN(25)))
		}
		for moves := 0; ; moves++ {
			var nodes []*Node
			for i := range uses {
				nodes = append(nodes, steady(cluster.NodeID(i), Use(8+i), uses[i]...))
			}
			m := Best(nodes, anywhere)
			if m.VM == "" {
				break
			}
			if total++; moves > 3*len(uses) || m.gain() <= 0 || m.TargetAfter > ceiling {
				t.Fatalf("seed %d, migration %d: %+v", seed, moves, m)
			}
			uses[m.From][slices.Index(uses[m.From], m.Use*10/CPU)] = 0
			uses[m.To] = append(uses[m.To], m.Use*10/CPU)
		}
	}
	if total < 500 {
		t.Errorf("only %d migrations were checked", total)
	}
}

func TestClearingCountsItsOwnMoves(t *testing.T) {
	moves := Clearing([]*Node{steady(1, 10, 9, 4, 5), steady(2, 10, 84), steady(3, 10, 86)}, 1, anywhere)
	if len(moves) != 1 || moves[0].VM != "1.1" || moves[0].To != 2 {
		t.Errorf("got %+v", moves)
	}
}

func TestSampleIsBounded(t *testing.T) {
	s := Sample{Capacity: CPU, VMs: map[string]Use{}}
	if _, known := s.Of("new"); known {
		t.Error("a VM without a figure counts as idle")
	}
	for i := range 1000 {
		s.VMs[fmt.Sprint(i)] = Use(i)
	}
	s.Trim()
	if use, known := s.Of("5"); len(s.VMs) != MaxVMs || s.VMs["999"] != 999 || use != 0 || !known {
		t.Errorf("%d VMs are left; a trimmed one has %d, %v", len(s.VMs), use, known)
	}
}
