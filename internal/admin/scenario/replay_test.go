package scenario

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// seededTrace has three nodes and three hours. `demand` returns the percentage for a VM in a minute. Every third VM
// begins on the same node, which they fill at 60%.
func seededTrace(demand func(vm, minute int) int) *Trace {
	t := &Trace{Step: 60}
	for i := range 3 {
		n := TraceNode{Name: fmt.Sprint("host", i)}
		n.CPUs, n.Memory = 12, 64<<10
		t.Nodes = append(t.Nodes, n)
	}
	for i := range 15 {
		vm := TraceVM{Name: fmt.Sprintf(`<guest"%d>`, i), VCPUs: 4, Memory: 4 << 10, Node: t.Nodes[i%3].Name}
		for minute := range 180 {
			vm.CPU = append(vm.CPU, percentage(demand(i, minute)))
		}
		t.VMs = append(t.VMs, vm)
	}
	return t
}

func replayed(t *testing.T, trace *Trace, mode string) Outcome {
	t.Helper()
	o, err := trace.Replay(mode)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestReplayMovesNothingNeedlessly(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 69))
	for name, demand := range map[string]func(vm, minute int) int{
		"quiet and uneven": func(vm, _ int) int { return vm%3*15 + r.IntN(10) },
		"saturated":        func(vm, _ int) int { return 52 + vm%3*10 + r.IntN(10) },
		"bursts":           func(vm, minute int) int { return []int{100, 100, 10}[min(2, vm%3*2+minute%5)] },
	} {
		if o := replayed(t, seededTrace(demand), "auto"); len(o.Migrations) > 0 {
			t.Errorf("%s: %v", name, o.Migrations)
		}
	}
}

func TestReplayRelieves(t *testing.T) {
	trace := seededTrace(func(vm, minute int) int {
		if spins := minute >= 60 && (vm == 0 || vm == 3); spins {
			return 100
		}
		return 30
	})
	if o := replayed(t, trace, "advise"); len(o.Migrations) > 0 || o.Overload != 2*time.Hour {
		t.Errorf("advise: %v", o)
	}
	// Three busy minutes, and two steps for 5 s and 4 GiB. The target has a migration's CPU to spare.
	if o := replayed(t, trace, "auto"); len(o.Migrations) != 1 || o.Migrations[0].At != 63*60 || o.Overload != 200*time.Second {
		t.Errorf("auto: %v", o)
	}
}

// Erratic load meets a failure, which can hit a migration.
func TestReplayProperties(t *testing.T) {
	moves := 0
	for seed := range uint64(10) {
		r, level := rand.New(rand.NewPCG(seed, 69)), 0
		trace := seededTrace(func(_, minute int) int {
			if minute%10 == 0 {
				level = r.IntN(11) * r.IntN(11)
			}
			return level
		})
		at := 190 + 600*r.IntN(9)
		trace.Events = []TraceEvent{{At: at, Down: "host1"}, {At: at + r.IntN(900), Up: "host1"}}
		whole, last := replayed(t, trace, "auto").Migrations, map[string]int{}
		for _, m := range whole {
			if before, moved := last[m.VM]; moved && m.At-before < 3600 {
				t.Errorf("seed %d: %s moves at %d and %d", seed, m.VM, before, m.At)
			}
			last[m.VM] = m.At
		}
		moves += len(whole)
		for i := range trace.VMs {
			trace.VMs[i].CPU = trace.VMs[i].CPU[:90]
		}
		want := slices.DeleteFunc(whole, func(m Migration) bool { return m.At >= 90*60 })
		if got := replayed(t, trace, "auto").Migrations; !slices.Equal(got, want) {
			t.Errorf("seed %d: the first half gives %v, want %v", seed, got, want)
		}
	}
	if moves < 30 {
		t.Errorf("only %d migrations were checked", moves)
	}
}

const smallTrace = `{"step_s": 300,
"nodes": [{"name": "a", "cpus": 2, "memory_mib": 4096},
  {"name": "b", "cpus": 4, "memory_mib": 4096}],
"events": [{"at_s": 400, "down": "a"},
  {"at_s": 500, "up": "a"}],
"vms": [{"name": "x", "vcpus": 1, "memory_mib": 512, "node": "a", "cpu": [99, 98.5]},
  {"name": "y", "vcpus": 2, "memory_mib": 512, "node": "a", "cpu": [50, 60]}]}`

func TestTraceErrors(t *testing.T) {
	for _, c := range [][3]string{
		{`300`, `0`, `line 1: step_s is 0`},
		{`"cpus": 4`, `"cpus": -4`, `line 3: node "b": cpus is -4`},
		{`"cpus": 4`, `"cpus": "4"`, `line 3: nodes.`},
		{`"b"`, `"a"`, `line 3: node "a": the name is used twice`},
		{`"up": "a"`, `"up": "b"`, `line 5: event at 500 s: b is already`},
		{`"down": "a"`, `"down": "c"`, `line 4: event at 400 s: unknown node "c"`},
		{`500`, `5`, `line 5: event at 5 s: it follows an event at 400 s`},
		{`98.5`, `null`, `line 6: VM "x": value 2 of cpu is not a number`},
		{`"y"`, `"y z"`, `line 7: VM "y z": expected a name`},
		{`50, 60`, `50`, `line 7: VM "y": cpu has 1 values`},
		{`98.5`, `985`, `line 6: VM "x": value 2 of cpu is 985`},
		{`60]}]}`, `6`, `line 7: the trace is not valid JSON`},
		{smallTrace, `null`, `line 1: step_s is 0`},
	} {
		if _, err := ParseTrace([]byte(strings.Replace(smallTrace, c[0], c[1], 1))); err == nil || !strings.HasPrefix(err.Error(), c[2]) {
			t.Errorf("%s: got %v, want %s", c[1], err, c[2])
		}
	}
}

// A damaged trace is refused with a line number, or else it can be replayed and read again.
func TestDamagedTraces(t *testing.T) {
	const replacements = `0123456789-.e"ab[]{},: `
	r := rand.New(rand.NewPCG(2, 69))
	for range 2000 {
		data := []byte(smallTrace)
		for range 1 + r.IntN(2) {
			data[r.IntN(len(data))] = replacements[r.IntN(len(replacements))]
		}
		trace, err := ParseTrace(data)
		if err != nil {
			if !strings.HasPrefix(err.Error(), "line ") {
				t.Fatalf("%s: %v", data, err)
			}
			continue
		}
		replayed(t, trace, "auto")
		again, _ := json.Marshal(trace)
		if _, err := ParseTrace(again); err != nil {
			t.Fatalf("%s: %v", again, err)
		}
	}
}
