package scenario

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// World is a manager and a fake of everything outside it:
// nodes, what they run, and how operations end. It carries actions out at once,
// except fencing and waiting. The zero World waits for the command `cluster`.
type World struct {
	// Check compares each step with one of a replica that went through a
	// snapshot: both must act alike. That is slow in large clusters.
	Check bool
	// Auto counts the votes when nodes come and go, lets fencing succeed where there
	// is a device, and time pass: after each command everything comes to rest.
	Auto bool
	// Read returns the file that `update FILE` names; nil: there are none.
	Read func(name string) ([]byte, error)

	m       *rgmanager.Manager
	config  string          // the text of cluster.conf in force
	up      cluster.NodeIDs // cmand takes part
	reached cluster.NodeIDs // in the ring
	started cluster.NodeIDs // since the latest view
	ring    uint64
	quorate bool
	unclean bool
	left    []cluster.Departure

	backoff bool // see World.wait

	deviceDown bool
	confirmed  map[cluster.NodeID]rgmanager.IntentStored
	confirming bool
	diskStamp  cluster.Stamp
	epochs     map[cluster.NodeID]rgmanager.Epochs // as each node has stored them

	hosts        *simhost.World  // what runs by hand is what the cluster does not know yet
	defined      bool            // the scenario says where machines are defined; else they are everywhere
	known        map[string]bool // services that some configuration had
	stuck        map[string]bool // "start": operations that do not end
	stuckActions []rgmanager.Action
	sizes        sizes
	fences       []rgmanager.Fence
	timers       []rgmanager.Wait
	now          rgmanager.Time
	ticked       rgmanager.Time                    // when the state machine was last told the time
	clockAhead   map[cluster.NodeID]rgmanager.Time // a node's clock

	actions  []rgmanager.Action // of the latest command
	requests int
	depth    int   // nested calls of act
	steps    int   // of the latest command
	begun    bool  // something has happened
	broken   error // an invariant that does not hold
}

// maxSteps bounds the events of one command; what takes more goes round in
// circles.
const maxSteps = 100_000

// New returns a cluster of which no node is up. The text is a cluster.conf.
func New(config string) (*World, error) {
	w := &World{config: config, now: 1_000_000, hosts: simhost.NewWorld(), sizes: newSizes(), known: map[string]bool{}, clockAhead: map[cluster.NodeID]rgmanager.Time{}, stuck: map[string]bool{}}
	w.epochs, w.confirmed = map[cluster.NodeID]rgmanager.Epochs{}, map[cluster.NodeID]rgmanager.IntentStored{}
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

// know remembers the names of the configured services.
func (w *World) know() {
	for _, s := range w.m.Conf().Services {
		w.known[s.FullName()] = true
	}
}

// Manager is for queries. The caller must not change its state.
func (w *World) Manager() *rgmanager.Manager { return w.m }

// Actions are those that the latest command led to, in order.
func (w *World) Actions() []rgmanager.Action { return w.actions }

// step feeds one event to the manager and carries out its actions.
func (w *World) step(ev rgmanager.Event) {
	w.begun = true
	limit := max(maxSteps, 100*len(w.m.Services))
	if w.Check {
		limit /= 50 // each is costly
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
			if _, err := w.m.Lifecycle(id); err != nil && w.broken == nil {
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

// tick sends the members' clock readings, as often as real ones do.
func (w *World) tick() {
	step := int64(3000)
	if w.now-w.ticked > 600_000 {
		step = 20_000
	}
	w.ticked = max(w.ticked, w.now-20_000*step) // years need fewer ticks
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

// verifies reports whether invariants are checked for the current event. That reads every
// service, so without Check it is skipped for events that result from actions.
func (w *World) verifies() bool { return w.Check || w.depth == 0 }

// twin is a copy of the manager that went through a snapshot.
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

// compare wants a replica from a snapshot to act and to end up alike.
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

// check wants a manager that has had a quorum to know of each node that runs a service.
func (w *World) check() {
	for _, n := range w.m.Conf().Nodes {
		for name, r := range w.hosts.Host(n.ID).Runs {
			if _, known := w.m.Record(name); !known || !w.m.Formed() {
				continue
			}
			if may := w.m.MayRunOn(name); may.Has(n.ID) {
				r.ByHand = false
			} else if !r.ByHand && w.broken == nil {
				w.broken = fmt.Errorf("%s runs on %s, but the resource manager does not know that; it expects nodes %v", name, n.Name, may)
			}
		}
	}
}

// view tells the manager which nodes are there now.
func (w *World) view() {
	w.ring += 4
	w.repeatView()
}

// repeatView is view within the same ring.
func (w *World) repeatView() {
	if w.Auto {
		w.quorate = w.votes()
	}
	w.loadEpochs()
	ev := rgmanager.View{Ring: cluster.RingID{Node: 1, Seq: w.ring}, Online: w.reached, Quorate: w.quorate,
		Left: w.left, CorosyncStays: true, Unclean: w.unclean}
	w.left, w.unclean = nil, false
	for _, id := range w.up {
		member := rgmanager.Member{Node: id, Host: fmt.Sprint(w.hosts.Host(id).Boots)}
		if !w.started.Has(id) {
			member.Incarnation = w.m.Incarnation(id)
		}
		ev.Members = append(ev.Members, member)
	}
	w.started = nil
	w.step(ev)
	if !w.m.Quorate && w.m.AwaitsDiskEpoch() && !w.deviceDown && w.broken == nil {
		w.step(rgmanager.DiskEpoch{Ring: ev.Ring, Epoch: w.diskStamp.Epoch, Missed: w.diskStamp.Missed})
		w.repeatView()
	}
	if len(w.up) == 0 && w.broken == nil { // no replica is left
		w.m, w.broken = rgmanager.New(w.config)
	}
}

// join brings nodes up, all in one view. Those that are up are restarted.
func (w *World) join(ids ...cluster.NodeID) {
	for _, id := range ids {
		w.forget(id)
		w.up, w.reached = w.up.With(id), w.reached.With(id)
		w.started = w.started.With(id)
	}
	w.view()
}

// memberLeft takes a node's cmand away.
func (w *World) memberLeft(id cluster.NodeID, why cluster.Reason) {
	w.up = w.up.Without(id)
	w.left = append(w.left, cluster.Departure{Node: id, Reason: why})
	w.forget(id)
}

// forget ends what a node's cmand was doing.
func (w *World) forget(id cluster.NodeID) {
	w.fences = slices.DeleteFunc(w.fences, func(f rgmanager.Fence) bool { return f.On == id })
	w.timers = slices.DeleteFunc(w.timers, func(a rgmanager.Wait) bool { return a.On == id })
	w.stuckActions = slices.DeleteFunc(w.stuckActions, func(a rgmanager.Action) bool { return a.Node() == id })
}

// powerOff takes a node away with all that it runs.
func (w *World) powerOff(id cluster.NodeID) {
	h := w.hosts.Host(id)
	h.PowerOff()
	h.Boots++
	w.reached = w.reached.Without(id)
}

func (w *World) name(id cluster.NodeID) string { return w.m.Conf().NodeName(id) }
