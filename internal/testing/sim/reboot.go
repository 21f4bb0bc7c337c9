package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"

	"fangnetz/internal/admin/scenario"
	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// NewReboots makes up a schedule in which the device "power" reboots by off and on. Half of them
// have arbitrary faults. In the others, a node is lost and the fencing node fails at about the
// time of the power-off; the victim must be switched on all the same.
func NewReboots(seed uint64) *Schedule {
	r := rand.New(rand.NewPCG(seed, 43))
	p := New(seed)
	add := func(at int64, verb string, args ...string) {
		p.Commands = append(p.Commands, Command{at, scenario.Command{Verb: verb, Args: args}})
	}
	set := &p.settings
	if r.IntN(2) == 0 || len(set.nodes) < 3 {
		if len(set.fencing) == 0 {
			set.fencing = []string{"power"}
		}
		add(0, "reboots")
	} else {
		p.Commands = nil
		set.fencing, set.quick, set.delay, set.weighted, set.expected = []string{"power"}, true, 0, false, 0
		victim, fencer := nodeName(set.nodes[len(set.nodes)-1]), nodeName(set.nodes[0])
		add(0, "reboots", "always")
		add(60_000, pick(r, "down", "cut"), victim)
		switch at := between(r, 61_000, 72_000); r.IntN(6) {
		case 0:
			add(at, "hang", nodeName(set.nodes[1]), strconv.Itoa(2*latePowerOn))
			add(at+latePowerOn/2, pick(r, "down", "up"), fencer)
		case 1:
			add(at, "acknowledge", victim, "at", nodeName(set.nodes[1]))
		case 2:
			add(at, "upgrade", nodeName(set.nodes[1]), "older")
		default:
			add(at, pick(r, "down", "down", "killed", "lose", "shutdown"), fencer)
		}
		add(80_000+2*latePowerOn, "heal")
	}
	slices.SortStableFunc(p.Commands, func(a, b Command) int { return int(a.At - b.At) })
	return p
}

// latePowerOn is the time after a power-off, in milliseconds, in which the power-on must happen.
const latePowerOn = 60_000

// reboots is the state of the checks on split reboots.
type reboots struct {
	split  bool // the command `reboots`: the device "power" reboots by off and on
	always bool // `reboots always`: the schedule has no fault that excuses a missing or late power-on
	// owed has the time of each power-off that no power-on has followed yet, by host.
	owed map[cluster.NodeID]int64
	// overridden has the processes that have accepted fence_ack_manual for a life of a host.
	overridden map[override]bool
	// orders has the power-offs that a manager has ordered, and orderedAt the time of each host's latest.
	orders    map[rgmanager.Op]bool
	orderedAt map[cluster.NodeID]int64
}

func newReboots() reboots {
	return reboots{owed: map[cluster.NodeID]int64{}, overridden: map[override]bool{}, orders: map[rgmanager.Op]bool{}, orderedAt: map[cluster.NodeID]int64{}}
}

// noteOrderedReboots notes new orders to switch a host off. A power-on is due from the order on,
// because the other members cannot know whether the fencing node failed before its agent ran.
func (s *Sim) noteOrderedReboots(m *rgmanager.Manager) {
	for _, r := range m.PendingPowerOns {
		if !s.reboots.orders[r.Off] {
			s.reboots.orders[r.Off], s.reboots.orderedAt[r.Victim] = true, s.now
		}
	}
}

type override struct {
	by     *process
	victim cluster.NodeID
	boots  int
}

// Splits implements daemon.Fencer.
func (h powerSwitch) Splits(_ context.Context, _ *conf.Config, _ cluster.NodeID, method int) bool {
	return h.s.reboots.split && h.s.device(rgmanager.Fence{Method: method}) == "power"
}

// leftOff notes the first half of a reboot.
func (s *Sim) leftOff(victim *host) {
	at, boots := s.now, victim.Boots
	for o := range s.reboots.overridden {
		if o.victim == victim.ID && o.boots == boots { // the agent outlived its cancellation
			return
		}
	}
	s.reboots.owed[victim.ID] = at
	s.after(latePowerOn, func() {
		stillOwed := s.reboots.owed[victim.ID] == at && victim.Boots == boots
		if s.reboots.always && stillOwed {
			s.fail("reboot", "node %d was switched off at %d ms, and is never switched on", victim.ID, at)
		}
	})
}

// PowerOn implements daemon.Fencer.
func (h powerSwitch) PowerOn(ctx context.Context, c *conf.Config, id cluster.NodeID, method int) (bool, error) {
	s, victim := h.s, h.s.host(id)
	if !h.Splits(ctx, c, id, method) {
		return false, nil
	}
	if s.reboots.overridden[override{h.proc, id, victim.Boots}] {
		s.fail("reboot", "node %d switches node %d on after fence_ack_manual", h.ID, id)
	}
	if s.reboots.always && s.now > max(s.fencer[id].at, s.reboots.orderedAt[id])+latePowerOn {
		s.fail("reboot", "node %d switches node %d on long after its fencing", h.ID, id)
	}
	switch how := victim.how("power"); {
	case how == "wrong":
		victim = s.hosts[int(id)%len(s.hosts)]
	case how == simhost.Lies:
		return true, nil
	case how != simhost.Works && how != simhost.Outcome("from"+h.ID.String()):
		return true, errSilent
	}
	delete(s.reboots.owed, victim.ID)
	if !victim.powered {
		s.trace(victim.ID, "is switched on by %d", h.ID)
		s.after(between(h.rng, 5000, 40000), victim.boot)
	}
	return true, nil
}

// noteOverride remembers that a process has accepted an administrator's word that a node is off.
func (s *Sim) noteOverride(p *process, e cluster.Entry) {
	if e.What == cluster.EntryFence && e.Fencing().Kind == cluster.FencedByOverride {
		s.reboots.overridden[override{p, e.To, s.host(e.To).Boots}] = true
		delete(s.reboots.owed, e.To)
	}
}

// fencedAgain ends what noteOverride remembers of a node, because a new reboot has begun.
func (r *reboots) fencedAgain(victim cluster.NodeID) {
	for o := range r.overridden {
		if o.victim == victim {
			delete(r.overridden, o)
		}
	}
}
