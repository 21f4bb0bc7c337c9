package simhost

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"fangnetz/internal/model/cluster"
)

// World is the hosts of a cluster. What starts, stops, moves or checks something locks
// it; the rest is for callers that have locked it, or are alone.
type World struct {
	sync.Mutex

	// Begins is called before something begins to run on a host, perhaps for a
	// second time, and Ends when it ends by itself or is stopped.
	Begins func(h *Host, name string, r *Run)
	Ends   func(h *Host, name string)
	// Reaches reports whether a migration gets from one host to another.
	Reaches func(from, to *Host) bool
	// Takes lets the time pass that a start, a stop and half a migration take; nil: none.
	Takes func()
	// Now is the time in MutedUntil and Since.
	Now func() int64

	Starts map[string]int // of each service, migrations left out

	tpmWrites int

	hosts map[cluster.NodeID]*Host
	told  map[operation]Outcome
}

// Host is one of them. Services go by their full names: vm:web, service:db.
type Host struct {
	ID       cluster.NodeID
	Runs     map[string]*Run // what runs here
	Incoming map[string]int  // migrations to here that may yet come to nothing
	Defined  map[string]bool // what can be started here without a definition
	TPM      map[string]int  // the content of each VM's TPM on this host (WriteTPM)

	MutedUntil int64 // until then libvirtd does not answer
	Boots      int   // tells its lives apart: whoever boots it counts

	broken map[string][]string // by need, the VMs that lack it
	w      *World
	watch  func(cluster.VMEvent)
}

// Run is one life of a service: a QEMU, or what agents have started.
type Run struct {
	Since       int64 // on this host
	ByHand      bool  // an administrator has started it behind the cluster's back
	Health      cluster.Health
	Plain, Deep int // status checks that it had
}

// NewWorld returns one without hosts, where all reach each other and the time is 0.
func NewWorld() *World {
	return &World{
		Begins: func(*Host, string, *Run) {}, Ends: func(*Host, string) {},
		Reaches: func(*Host, *Host) bool { return true }, Now: func() int64 { return 0 },
		Starts: map[string]int{}, hosts: map[cluster.NodeID]*Host{}, told: map[operation]Outcome{},
	}
}

// Host returns a node's host, which is called node1 for 1.
func (w *World) Host(id cluster.NodeID) *Host {
	h := w.hosts[id]
	if h == nil {
		h = &Host{ID: id, Runs: map[string]*Run{}, Incoming: map[string]int{}, Defined: map[string]bool{}, TPM: map[string]int{}, broken: map[string][]string{}, w: w}
		w.hosts[id] = h
	}
	return h
}

func (w *World) named(node string) *Host {
	if i := strings.IndexAny(node, ".-"); i >= 0 {
		node = node[:i]
	}
	for id, h := range w.hosts {
		if node == "node"+id.String() {
			return h
		}
	}
	return nil
}

func (w *World) pass() {
	if w.Takes != nil {
		w.Takes()
	}
}

// On returns where a service runs.
func (w *World) On(name string) cluster.NodeIDs {
	var ids cluster.NodeIDs
	for id, h := range w.hosts {
		if h.Runs[name] != nil {
			ids = ids.With(id)
		}
	}
	return ids
}

// Names are those of what runs here, sorted.
func (h *Host) Names() []string { return slices.Sorted(maps.Keys(h.Runs)) }

// Begin has a service run here from now on, in the state that r gives.
func (h *Host) Begin(name string, r Run) {
	if r.Since = h.w.Now(); r.Health == (cluster.Health{}) {
		r.Health.OK = true
	}
	h.w.Begins(h, name, &r)
	h.Defined[name], h.Runs[name] = true, &r
}

// End ends a service that runs here, and returns what libvirt then says of it.
func (h *Host) End(name, reason string) cluster.VM {
	h.w.Ends(h, name)
	delete(h.Runs, name)
	m := h.Machine(name)
	m.Reason = reason
	return m
}

// PowerOff ends all that runs here.
func (h *Host) PowerOff() {
	clear(h.Runs)
	clear(h.Incoming)
	h.MutedUntil = 0
}
