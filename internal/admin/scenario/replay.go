package scenario

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/balance"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// The model in which a Trace is replayed.
const (
	replayStep      = 10  // seconds
	migrationSetup  = 5   // seconds
	migrationRate   = 400 // MiB per second
	overloadPercent = 90
	sampleSteps     = int(balance.Interval/time.Second) / replayStep
)

// Migration is a migration that has begun during a replay.
type Migration struct {
	At       int // seconds
	VM, Node string
}

// Outcome is the result of a replay.
type Outcome struct {
	Migrations []Migration
	// Overload is the time for which the demand on a node exceeded 90% of its CPUs, summed over the nodes.
	Overload time.Duration
}

// traceRun runs a Trace on a World. The manager learns only the use of each past minute.
type traceRun struct {
	*World
	Outcome
	trace    *Trace
	services []string                  // by position in Trace.VMs
	meters   map[cluster.NodeID]*meter // of the nodes that are up
	arrivals map[rgmanager.Op]int      // the time at which each migration ends
}

// meter sums up the use on a node since its last sample.
type meter struct {
	tally
	vms map[string]tally
}

type tally struct {
	use   balance.Use
	steps int
}

func (t tally) plus(use balance.Use) tally { return tally{t.use + use, t.steps + 1} }

// Replay runs the cluster's decision code on the trace, with the given value of <rm balance>.
func (t *Trace) Replay(mode string) (Outcome, error) {
	r, err := newTraceRun(t, mode)
	if err != nil {
		return Outcome{}, err
	}
	began, events := r.now, t.Events
	for at := 0; at < t.Step*len(t.VMs[0].CPU) && r.broken == nil; at += replayStep {
		r.now, r.actions, r.steps = max(r.now, began+int64(at)*1000), nil, 0
		for ; len(events) > 0 && events[0].At <= at; events = events[1:] {
			if r.happen(events[0]); !r.m.Quorate {
				return r.Outcome, fmt.Errorf("the cluster loses quorum at %d s, when %s fails", at, events[0].Down)
			}
		}
		r.endMigrations(at)
		r.reportSamples()
		r.noteMigrations(at)
		r.serve(at)
	}
	return r.Outcome, r.broken
}

// newTraceRun forms a cluster that finds the VMs running on their first nodes.
func newTraceRun(t *Trace, mode string) (*traceRun, error) {
	text, err := t.config(mode)
	if err != nil {
		return nil, err
	}
	w, err := New(text)
	if err != nil {
		return nil, err
	}
	r := &traceRun{World: w, trace: t, meters: map[cluster.NodeID]*meter{}, arrivals: map[rgmanager.Op]int{}}
	var ids cluster.NodeIDs
	for _, n := range t.Nodes {
		id := t.nodeID(n.Name)
		ids, w.sizes.hosts[id] = append(ids, id), &rgmanager.HostSize{Size: n.Size}
	}
	for i, vm := range t.VMs {
		name := "vm:" + strconv.Itoa(i)
		r.services, w.sizes.vms[name] = append(r.services, name), cluster.Size{Memory: vm.Memory, CPUs: vm.VCPUs}
		w.hosts.Host(t.nodeID(vm.Node)).Begin(name, simhost.Run{Manual: true})
	}
	w.Auto, w.stuck["migrate"] = true, true
	w.join(ids...)
	w.settle()
	return r, nil
}

func (r *traceRun) happen(e TraceEvent) {
	if id := r.trace.nodeID(e.Down); id != 0 {
		delete(r.meters, id)
		r.restartElsewhere(id)
		r.powerOff(id)
		r.memberLeft(id, cluster.NodeDown)
		r.view()
	} else {
		r.join(r.trace.nodeID(e.Up))
	}
	r.settle()
}

// restartElsewhere starts the VMs of a failing node, largest first, on the first node with the lowest memory load.
// The model does that, and the manager finds them there, so that all rules that are compared begin alike.
func (r *traceRun) restartElsewhere(failed cluster.NodeID) {
	memory := func(name string) cluster.MiB { return r.sizes.vms[name].Memory }
	lost := slices.DeleteFunc(slices.Clone(r.services), func(name string) bool { return r.hosts.Host(failed).Runs[name] == nil })
	slices.SortStableFunc(lost, func(a, b string) int { return cmp.Compare(memory(b), memory(a)) })
	others := r.up.Without(failed)
	if len(others) == 0 {
		return
	}
	for _, name := range lost {
		load := func(id cluster.NodeID) float64 {
			sum := memory(name)
			for other := range r.hosts.Host(id).Runs {
				sum += memory(other)
			}
			return float64(sum) / float64(r.sizes.hosts[id].Memory)
		}
		if to := slices.MinFunc(others, func(a, b cluster.NodeID) int { return cmp.Compare(load(a), load(b)) }); load(to) <= 1 {
			r.hosts.Host(to).Begin(name, simhost.Run{Manual: true})
		}
	}
}

func (r *traceRun) migrations() (list []rgmanager.Migrate) {
	for _, a := range r.stuckActions {
		if a, ok := a.(rgmanager.Migrate); ok {
			list = append(list, a)
		}
	}
	return list
}

func (r *traceRun) endMigrations(at int) {
	for _, a := range r.migrations() {
		if arrival, noted := r.arrivals[a.Op]; noted && arrival <= at {
			r.stuckActions = slices.DeleteFunc(r.stuckActions, func(b rgmanager.Action) bool { return service(b) == a.Service })
			r.end(a)
			r.settle()
		}
	}
}

func (r *traceRun) noteMigrations(at int) {
	for _, a := range r.migrations() {
		if _, noted := r.arrivals[a.Op]; !noted {
			vm := r.trace.VMs[slices.Index(r.services, a.Service)]
			r.arrivals[a.Op] = at + migrationSetup + int((vm.Memory+migrationRate-1)/migrationRate)
			r.Migrations = append(r.Migrations, Migration{at, vm.Name, r.trace.Nodes[a.To-1].Name})
		}
	}
}

func (r *traceRun) cpus(id cluster.NodeID) balance.Use {
	return balance.Use(r.trace.Nodes[id-1].CPUs) * balance.CPU
}

func (r *traceRun) reportSamples() {
	for _, id := range r.up {
		m := r.meters[id]
		if m == nil || m.steps < sampleSteps {
			continue
		}
		delete(r.meters, id)
		s := balance.Sample{Capacity: r.cpus(id), Used: m.use / balance.Use(m.steps), VMs: map[string]balance.Use{}}
		for name, vm := range m.vms {
			if vm.steps == m.steps {
				s.VMs[name] = vm.use / balance.Use(vm.steps)
			}
		}
		s.Trim()
		r.step(rgmanager.LoadSampled{Node: id, Sample: s})
	}
}

// serve shares the CPUs of each node for one step. A migration takes one CPU on both of its nodes.
func (r *traceRun) serve(at int) {
	demands := make(map[string]balance.Use, len(r.services))
	for i, vm := range r.trace.VMs {
		demands[r.services[i]] = balance.Use(vm.CPU[at/r.trace.Step]*percentage(balance.CPU/100)) * balance.Use(vm.VCPUs)
	}
	for _, id := range r.up {
		var demand balance.Use
		for _, a := range r.migrations() {
			if a.On == id || a.To == id {
				demand += balance.CPU
			}
		}
		runs := r.hosts.Host(id).Runs
		for name := range runs {
			demand += demands[name]
		}
		if demand*100 > r.cpus(id)*overloadPercent {
			r.Overload += replayStep * time.Second
		}
		if r.meters[id] == nil {
			r.meters[id] = &meter{vms: map[string]tally{}}
		}
		m, used := r.meters[id], min(demand, r.cpus(id))
		m.tally = m.plus(used)
		for name := range runs {
			m.vms[name] = m.vms[name].plus(balance.Use(float64(demands[name]) * float64(used) / float64(max(1, demand))))
		}
	}
}
