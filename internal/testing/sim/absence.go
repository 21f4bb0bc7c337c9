package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"

	"fangnetz/internal/admin/scenario"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// absence is a host's part in slow restarts, and in inquiries about it.
type absence struct {
	restartTakes int64          // from the end of a restarting cmand to the start of the next one
	standIn      *local.StandIn // nil: none runs
	firewalled   bool           // only corosync's port is blocked, so SSH crosses the partition
	spared       bool           // the schedule promises that nothing justifies harming this host
}

// absent plays the commands of this file on a host.
func (o order) absent(s *Sim, h *host) {
	switch o.verb {
	case "bounce": // systemctl restart, which takes that many milliseconds
		if p := h.proc; p != nil {
			h.restartTakes = int64(o.number)
			p.input(func() []local.Effect { return p.core.Restart(s.time()) })
		}
	case "firewall":
		h.group, h.firewalled = 1, true
		s.topology()
	case "spared":
		h.spared = true
	case "exposed":
		h.spared = false
	}
}

// checkSpared fails if a host is harmed that has no fault, or that has left in order.
func (s *Sim) checkSpared(h *host, how string) {
	if h.spared && !s.faultsOff && s.violated(ruleSpared, subject{host: h}, true) {
		s.fail("spared", "node %d has no fault, but %s", h.ID, how)
	}
}

// checkRuns is the command `runs`: a service must be running by now.
func (s *Sim) checkRuns(name string) {
	if len(s.runsOn(name)) == 0 {
		s.fail("I10", "%s does not run in time", name)
	}
}

// endForRestart hands the watchdog over to a stand-in, and has systemd start the next cmand later.
func (p *process) endForRestart() {
	h, s, boot := p.h, p.h.s, p.h.Boots
	if standIn, ok := p.core.StandIn(s.time()); ok {
		standIn.Begin(s.time(), p.core.Conf())
		h.standIn = &standIn
		h.notifyStandIn()
	}
	p.die(cluster.ProcessDied)
	s.after(h.restartTakes, func() {
		if h.Boots == boot {
			h.spawn()
		}
	})
}

// notifyStandIn reports the host's ring to its stand-in.
func (h *host) notifyStandIn() {
	if h.standIn == nil || h.ring == nil {
		return
	}
	var online cluster.NodeIDs
	for _, o := range h.ring.hosts {
		online = online.With(o.ID)
	}
	h.standIn.Enter(h.ring.id, online)
}

// standInFeeds runs one round of the host's stand-in.
func (h *host) standInFeeds() bool {
	now := h.s.time()
	if h.standIn != nil && h.standIn.Ended(now) != "" {
		h.s.trace(h.ID, "the stand-in ends: %s", h.standIn.Ended(now))
		h.standIn = nil
	}
	if h.standIn != nil && h.ring != nil && !h.ring.torn {
		h.standIn.Received(now, h.ring.quorate)
	}
	return h.standIn != nil && h.standIn.Feeds(now)
}

// canAsk reports whether SSH reaches another host.
func (h *host) canAsk(o *host) bool {
	return o.powered && (h.firewalled || o.firewalled || h.s.world.Reaches(h.Host, o.Host))
}

// Ask implements daemon.Inquirer.
func (h powerSwitch) Ask(_ context.Context, _ *conf.Config, id cluster.NodeID) rgmanager.Finding {
	o := h.s.host(id)
	stopped := o.hasLeft() || o.withoutCmand
	switch p := o.proc; {
	case !h.canAsk(o):
	case o.standIn != nil:
		return rgmanager.FindingRunning
	case stopped && len(o.Names()) > 0:
		return rgmanager.FindingGuests
	case stopped:
		return rgmanager.FindingStopped
	case p != nil && p.stalledUntil <= h.s.now && p.core.Manager() != nil:
		return rgmanager.FindingOf(p.core.Manager().Status(id), h.ID)
	}
	return rgmanager.FindingNone
}

// Status implements daemon.Inquirer. The executor calls it for all methods at once, so it changes nothing.
func (h powerSwitch) Status(_ context.Context, _ *conf.Config, id cluster.NodeID, method int) ([]cluster.DeviceState, error) {
	device, o := h.s.device(rgmanager.Fence{Method: method}), h.s.host(id)
	switch {
	case device == "watchdog":
		return []cluster.DeviceState{{NoStatus: true}}, nil
	case !h.reachesDevice(o, device):
		return nil, errSilent
	}
	return []cluster.DeviceState{{On: device == "fabric" || o.powered || o.crashed}}, nil
}

// NewAbsences makes up a schedule in which cmands restart slowly, or a node returns that corosync cannot reach.
func NewAbsences(seed uint64) *Schedule {
	r := rand.New(rand.NewPCG(seed, 51))
	a := absences{pick(r, New, New, NewServices)(seed), r}
	switch r.IntN(6) {
	case 0:
		a.amongFaults()
	case 1:
		a.deafReturn()
	case 2:
		a.faultWhileAway()
	default:
		a.slowRestarts()
	}
	slices.SortStableFunc(a.Commands, func(a, b Command) int { return int(a.At - b.At) })
	return a.Schedule
}

// absences makes up the schedules of NewAbsences.
type absences struct {
	*Schedule
	r *rand.Rand
}

func (a absences) add(at int64, verb string, id cluster.NodeID, args ...string) {
	a.Commands = append(a.Commands, Command{at, scenario.Command{Verb: verb, Args: append([]string{nodeName(id)}, args...)}})
}

func (a absences) bounce(at int64, id cluster.NodeID, longest int64) {
	a.add(at, "bounce", id, strconv.FormatInt(between(a.r, 100, pick(a.r, 2000, 40_000, longest)), 10))
}

// amongFaults turns the crashes of cmand in a random schedule into restarts, and adds one.
func (a absences) amongFaults() {
	for i, c := range a.Commands {
		if c.Verb == "killed" {
			a.Commands[i].Command = scenario.Command{Verb: "bounce", Args: []string{c.Args[0], "60000"}}
		}
	}
	a.bounce(between(a.r, 10_000, 40_000), pick(a.r, a.settings.nodes...), 60_000)
}

// plain removes the schedule's faults, and sometimes gives the cluster a quorum device.
func (a absences) plain() {
	set := &a.settings
	a.Commands, set.weighted, set.expected = nil, false, 0
	if a.r.IntN(3) == 0 {
		set.device, set.twoNode = pick(a.r, quorumDevices...), false
	}
}

// slowRestarts restarts some or all cmands, twice. Meanwhile the last node may be away, or lose its power.
func (a absences) slowRestarts() {
	a.plain()
	set := a.settings
	nodes, last := set.nodes, set.nodes[len(set.nodes)-1]
	// With a quorum device, a lost node could have taken over. With two_node, an absent one could cut the other off.
	dispensable := len(nodes) > 2 || set.twoNode && !slices.Contains(set.fencing, "fabric")
	for _, id := range nodes {
		a.add(55_000, "spared", id)
	}
	switch kind := a.r.IntN(3); {
	case kind == 0 && (dispensable || set.device != ""):
		nodes = nodes.Without(last)
		a.add(30_000, "leave", last)
	case kind == 1 && dispensable:
		at := between(a.r, 100_000, 140_000)
		a.add(at-1, "exposed", last)
		a.add(at, "down", last)
	}
	for _, at := range []int64{100_000, 400_000} {
		gap := pick[int64](a.r, 0, 50, 3000, 30_000)
		for _, i := range a.r.Perm(len(nodes))[:1+a.r.IntN(len(nodes))] {
			a.bounce(at+between(a.r, 0, gap), nodes[i], 200_000)
		}
	}
	a.add(680_000, "exposed", last)
}

// faultWhileAway isolates, freezes or abandons a node whose cmand is restarting.
func (a absences) faultWhileAway() {
	a.plain()
	set := &a.settings
	if len(set.nodes) > 2 {
		set.fencing = pick(a.r, []string{"watchdog"}, []string{"fabric"}, set.fencing)
	}
	id, at := pick(a.r, set.nodes...), between(a.r, 60_000, 100_000)
	a.add(60_000, "bounce", id, "600000")
	for _, other := range set.nodes.Without(id) {
		if a.r.IntN(3) == 0 {
			a.bounce(between(a.r, 59_000, 61_000), other, 60_000)
		}
	}
	switch a.r.IntN(4) {
	case 0:
		a.add(at, "hang", id, strconv.FormatInt(between(a.r, 500, 20_000), 10))
	case 1, 2:
		a.add(at, "cut", id)
		a.add(at+between(a.r, 500, pick[int64](a.r, 10_000, 100_000)), "heal", id)
	}
	a.add(pick[int64](a.r, 200_000, 500_000), "up", id)
}

// deafReturn reboots one node of a pair, which then cannot reach the other.
func (a absences) deafReturn() {
	a.Commands = nil
	set := &a.settings
	set.nodes, set.twoNode, set.weighted, set.expected, set.domains = cluster.NodeIDs{1, 2}, true, false, 0, nil
	set.fencing, set.services = []string{"power"}, []service{{name: "a", autostart: true}}
	id := pick(a.r, set.nodes...)
	a.add(30_000, "spared", set.nodes.Without(id)[0])
	if a.r.IntN(3) == 0 {
		a.add(60_000, "down", id)
		if a.r.IntN(2) == 0 {
			a.add(60_001, "wipe", id)
		}
	} else {
		a.add(40_000, pick(a.r, "shutdown", "leave"), id)
	}
	a.add(60_000, pick(a.r, "firewall", "cut"), id)
	a.add(100_000, "up", id)
	if a.r.IntN(2) == 0 {
		a.add(120_000, pick(a.r, "killed", "down", "leave"), id)
		a.add(125_000, "up", id)
	}
	a.add(180_000, "exposed", id)
}
