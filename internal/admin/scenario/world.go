package scenario

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/balance"
	"fangnetz/internal/core/epoch"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/wiring"
)

// World is a real rgmanager.Manager with a simulation of everything around it: the nodes, their services, and
// the outcomes of operations. It performs the manager's actions immediately, except for fencing and timers.
// The first command for a zero World must be `cluster`.
type World struct {
	// Check repeats each event on a copy of the manager, restored from a snapshot, and requires identical
	// results. That is slow in large clusters.
	Check bool
	// Auto recomputes quorum when nodes join or leave, lets fencing succeed if a device is configured, and
	// expires timers. The cluster then reaches a stable state after each command.
	Auto bool
	// Read returns the file that `update FILE` names. If Read is nil, file access is disabled.
	Read func(name string) ([]byte, error)

	m       *rgmanager.Manager
	config  string          // text of the active cluster.conf
	up      cluster.NodeIDs // nodes whose cmand is a member
	reached cluster.NodeIDs // nodes in the corosync membership
	started cluster.NodeIDs // nodes whose cmand has started since the last membership event
	ring    uint64
	quorate bool
	unclean bool
	left    []cluster.Departure

	rebooting cluster.NodeIDs // nodes that reboot when their cmand may leave

	backoff bool // set by the scenario command `backoff`, which enables retry timers; see World.wait

	deviceDown bool
	confirmed  map[cluster.NodeID]rgmanager.IntentStored
	confirming bool
	epochStamp cluster.EpochStamp
	epochs     map[cluster.NodeID]epoch.Epochs // the epochs that each node has stored

	hosts        *simhost.World  // the simulated hosts; Run.Manual marks a manual start not yet detected
	defined      bool            // true if the scenario says where VMs are defined; else all nodes define them
	known        map[string]bool // the services of all configurations so far
	stuck        map[string]bool // types of operation that hang, such as "start"
	stuckActions []rgmanager.Action
	sizes        sizes
	loads        map[string]balance.Use // by service name or node ID
	fences       []rgmanager.Fence
	timers       []rgmanager.Wait
	now          rgmanager.Time
	ticked       rgmanager.Time                    // time of the last clock reading sent to the manager
	clockAhead   map[cluster.NodeID]rgmanager.Time // offset of each node's clock

	actions  []rgmanager.Action // actions of the latest command
	requests int
	depth    int   // nesting depth of World.act calls
	steps    int   // number of events of the latest command
	begun    bool  // true once the first event has been processed
	broken   error // the violated invariant, if any
}

// maxSteps limits the number of events of one command. More events indicate an endless loop.
const maxSteps = 100_000

// New returns a cluster with all nodes down. config is the text of a cluster.conf.
func New(config string) (*World, error) {
	w := &World{config: config, now: 1_000_000, hosts: simhost.NewWorld(), sizes: newSizes(), known: map[string]bool{}, clockAhead: map[cluster.NodeID]rgmanager.Time{}, stuck: map[string]bool{}}
	w.epochs, w.confirmed = map[cluster.NodeID]epoch.Epochs{}, map[cluster.NodeID]rgmanager.IntentStored{}
	w.loads = map[string]balance.Use{}
	doc, err := conf.Parse("cluster.conf", []byte(config))
	if err != nil {
		return nil, err
	}
	c, faults := doc.Config()
	for _, f := range faults {
		if f.Severity == conf.Error {
			return nil, errors.New(f.String())
		}
	}
	for _, n := range c.Nodes {
		if n.ID == 0 {
			return nil, fmt.Errorf("clusternode %q has no nodeid", n.Name)
		}
	}
	if w.m, err = rgmanager.New(config); err != nil {
		return nil, err
	}
	w.know()
	return w, nil
}

// know adds the names of the configured services to w.known.
func (w *World) know() {
	for _, s := range w.m.Conf().Services {
		w.known[s.FullName()] = true
	}
}

// Manager returns the manager, for queries. The caller must not change its state.
func (w *World) Manager() *rgmanager.Manager { return w.m }

// Actions returns the actions that resulted from the latest command, oldest first.
func (w *World) Actions() []rgmanager.Action { return w.actions }

// step feeds one event to the manager and carries out its actions.
func (w *World) step(ev rgmanager.Event) {
	w.begun = true
	limit := max(maxSteps, 100*len(w.m.Services))
	if w.Check {
		limit /= 50 // checked steps are slow
	}
	if w.steps++; w.broken == nil && w.steps > limit {
		w.broken = fmt.Errorf("no stable state after %d events", limit)
	}
	if w.broken != nil {
		return
	}
	w.tick()
	var twin *rgmanager.Manager
	if w.Check {
		if twin = w.twin(); w.broken != nil {
			return
		}
	}
	actions := w.m.Step(ev)
	if w.Check {
		w.compare(ev, twin, actions)
	}
	if w.verifies() {
		for id := range w.m.Nodes {
			if _, err := w.m.CheckInvariants(id); err != nil && w.broken == nil {
				w.broken = fmt.Errorf("after %s: %v", ev, err)
			}
		}
	}
	w.storeEpochs()
	w.act(actions)
	if stored := w.m.AwaitedStore(); stored != nil {
		w.step(stored)
	}
	w.confirmStores()
}

// tick sends the members' clock readings to the manager, as often as real members do.
func (w *World) tick() {
	step := int64(3000)
	if w.now-w.ticked > 600_000 {
		step = 20_000
	}
	// Send at most 20,000 readings, even if the scenario advances the time by years.
	w.ticked = max(w.ticked, w.now-20_000*step)
	for {
		w.ticked = min(w.ticked+step, w.now)
		for _, id := range w.up {
			w.actions = append(w.actions, w.m.Clock(id, w.ticked+w.clockAhead[id])...)
		}
		if w.ticked == w.now {
			return
		}
	}
}

// act carries out actions of the manager.
func (w *World) act(actions []rgmanager.Action) {
	w.actions = append(w.actions, actions...)
	w.depth++
	for _, a := range actions {
		w.carryOut(a)
	}
	if w.depth--; w.verifies() {
		w.check()
	}
}

// verifies reports whether invariants are checked for the current event. The check reads every service, so
// unless w.Check is set, it is skipped for events that result from actions.
func (w *World) verifies() bool { return w.Check || w.depth == 0 }

// twin returns a copy of the manager, restored from a snapshot.
func (w *World) twin() *rgmanager.Manager {
	state, err := w.m.Snapshot()
	if err == nil {
		var twin *rgmanager.Manager
		if twin, err = rgmanager.Restore(state); err == nil {
			return twin
		}
	}
	w.broken = err
	return nil
}

// compare verifies that ev produces the same actions and state in twin, the restored copy, as in the manager.
func (w *World) compare(ev rgmanager.Event, twin *rgmanager.Manager, actions []rgmanager.Action) {
	if others := twin.Step(ev); !reflect.DeepEqual(actions, others) {
		w.broken = fmt.Errorf("after %s a replica from a snapshot differs: %v, not %v", ev, others, actions)
		return
	}
	one, err1 := w.m.Hash()
	two, err2 := twin.Hash()
	if one != two || err1 != nil || err2 != nil {
		w.broken = fmt.Errorf("after %s the hash of a replica from a snapshot differs", ev)
	}
}

// check verifies that the manager knows of every node that runs a service, once the cluster has had quorum.
func (w *World) check() {
	for _, n := range w.m.Conf().Nodes {
		for name, r := range w.hosts.Host(n.ID).Runs {
			if _, known := w.m.Ownership(name); !known || !w.m.Formed() {
				continue
			}
			if may := w.m.MayRunOn(name); may.Has(n.ID) {
				// The target of a migration is suspected without having reported anything.
				pending := w.m.Services[name].PendingMigration
				r.Manual = r.Manual && pending != nil && pending.To == n.ID
			} else if !r.Manual && w.broken == nil {
				w.broken = fmt.Errorf("%s runs on %s, but the resource manager does not know that; it expects nodes %v", name, n.Name, may)
			}
		}
	}
}

// view sends the current membership to the manager, with a new ring ID.
func (w *World) view() {
	w.ring += 4
	w.proveFencing()
	w.repeatView()
}

// proveFencing tells the manager that every fence device switches its own node.
func (w *World) proveFencing() {
	if c := w.m.Conf(); len(c.Nodes) > 1 && len(c.FenceDevices) > 0 {
		w.step(rgmanager.Audited{Node: c.Nodes[0].ID, Audit: wiring.AllTested(c)})
	}
}

// repeatView sends the current membership to the manager without changing the ring ID.
func (w *World) repeatView() {
	if w.Auto {
		w.quorate = w.votes()
	}
	w.loadEpochs()
	ev := rgmanager.View{Ring: cluster.RingID{Node: 1, Seq: w.ring}, Online: w.reached, Quorate: w.quorate,
		Left: w.left, CorosyncStays: true}
	if w.unclean {
		ev.LastKnown = map[cluster.NodeID]rgmanager.LastKnown{w.up[0]: {Crashed: true}}
	}
	w.left, w.unclean = nil, false
	for _, id := range w.up {
		// No scenario restores a node, so each has the newest serial.
		member := rgmanager.Member{Node: id, BootID: fmt.Sprint(w.hosts.Host(id).Boots), Serial: w.m.RevisionToStore().Serial}
		if !w.started.Has(id) {
			member.Incarnation = w.m.Incarnation(id)
		}
		ev.Members = append(ev.Members, member)
	}
	w.started = nil
	w.step(ev)
	// No scenario restores a node, so members that can do without the disk get the same result when it is down.
	answers := !w.deviceDown || w.m.Stale.ByStamp == epoch.ReadDisk
	if !w.m.Quorate && w.m.AwaitsDiskEpoch() && answers && w.broken == nil {
		w.step(rgmanager.DiskEpoch{Ring: ev.Ring, Epoch: w.epochStamp.Epoch, Missed: w.epochStamp.Missed})
		w.repeatView()
	}
	// The manager's state exists only in the members' memory, so it is lost when the last member leaves.
	if len(w.up) == 0 && w.broken == nil {
		w.m, w.broken = rgmanager.New(w.config)
	}
}

// join starts cmand on the nodes, in a single view change. It restarts any cmand that is already running.
func (w *World) join(ids ...cluster.NodeID) {
	for _, id := range ids {
		w.forget(id)
		w.up, w.reached = w.up.With(id), w.reached.With(id)
		w.started = w.started.With(id)
	}
	w.view()
}

// memberLeft removes a node from the members and records the reason.
func (w *World) memberLeft(id cluster.NodeID, why cluster.Reason) {
	w.up = w.up.Without(id)
	w.left = append(w.left, cluster.Departure{Node: id, Reason: why})
	w.forget(id)
}

// forget discards the pending fence attempts, timers and hanging operations of a node's cmand.
func (w *World) forget(id cluster.NodeID) {
	w.rebooting = w.rebooting.Without(id)
	w.fences = slices.DeleteFunc(w.fences, func(f rgmanager.Fence) bool { return f.On == id })
	w.timers = slices.DeleteFunc(w.timers, func(a rgmanager.Wait) bool { return a.On == id })
	w.stuckActions = slices.DeleteFunc(w.stuckActions, func(a rgmanager.Action) bool { return a.Node() == id })
}

// powerOff stops everything on a node and removes it from the corosync membership.
func (w *World) powerOff(id cluster.NodeID) {
	h := w.hosts.Host(id)
	h.PowerOff()
	h.Boots++
	w.reached = w.reached.Without(id)
}

func (w *World) name(id cluster.NodeID) string { return w.m.Conf().NodeName(id) }
