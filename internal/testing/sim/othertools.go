package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"fangnetz/internal/admin/scenario"
	"fangnetz/internal/admin/simhost"
	epochs "fangnetz/internal/core/epoch"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/vmrecord"
)

// NewOtherTools adds holds, libvirt jobs, disk moves and guarded manual starts to the faults of another generator.
func NewOtherTools(seed uint64) *Schedule {
	r := rand.New(rand.NewPCG(seed, 66))
	p := pick(r, New, New, NewFaults, NewDevice, NewWitness, NewMaintenance, NewRolling, NewHistory)(seed)
	if p.promisesCalm() {
		p = New(seed)
	}
	if r.IntN(2) == 0 { // with fewer faults, the moves get further
		p.Commands = slices.DeleteFunc(p.Commands, func(c Command) bool { return c.At > 0 && c.Verb != "up" && r.IntN(3) > 0 })
	}
	if r.IntN(3) == 0 {
		p.settings.limits += fmt.Sprintf(` busy_timeout="%d"`, r.IntN(20))
	}
	g := generator{r: r, set: p.settings}
	for range 2 + r.IntN(5) {
		at, vm := between(r, 10_000, 60_000), g.service()
		switch r.IntN(6) {
		case 0:
			p.add(at, fmt.Sprintf("virsh-start %s %s %s", vm, g.node(), g.node()))
		case 1, 2:
			p.add(at, fmt.Sprintf("%s %s %d", pick(r, "hold", "job"), vm, between(r, 100, 40_000)))
			if r.IntN(2) == 0 { // a request that is on its way when the VM becomes busy
				p.add(at-1, "migrate "+vm+" on "+g.node()+" at "+g.node())
			}
		default:
			phase := pick(r, cluster.DiskCopying, cluster.DiskSwitching, cluster.DiskSwitching, cluster.DiskStoring)
			fault := pick(r, "nothing", "down", "cut", "killed", "abort", "stop", "crash", "peer-killed")
			p.add(at, fmt.Sprintf("move-disk %s %s %s %d", vm, phase, fault, between(r, 0, 200)))
		}
		if r.IntN(2) == 0 {
			p.add(at+pick(r, between(r, -3, 0), between(r, -1000, 3000)), pick(r, "drain at ", "drain at ", "shutdown ", "leave ", "relocate "+vm+" at ")+g.node())
		}
		p.add(at+between(r, 20_000, 40_000), "undrain at "+g.node())
	}
	return p
}

// promisesCalm reports whether a command of the schedule promises that nothing else happens.
func (p *Schedule) promisesCalm() bool {
	return slices.ContainsFunc(p.Commands, func(c Command) bool {
		return slices.Contains([]string{"spared", "runs", "planned", "rebooted", "split"}, c.Verb)
	})
}

// toolUser is what other tools have begun on a host since its boot.
type toolUser struct {
	holds []local.Hold
	// ambushes holds the fault that awaits a phase of a VM's disk move.
	ambushes map[string]order
}

// useTool plays the commands of NewOtherTools. Except for virsh-start, it runs them on every node, as a timer would.
func (s *Sim) useTool(o order) {
	if !isVM(o.svc) {
		return
	}
	for _, h := range s.hosts {
		switch {
		case o.verb == "job" && h.Runs[o.svc] != nil:
			r := h.Runs[o.svc]
			r.Job = "a backup is running"
			s.afterOrAtEnd(int64(o.number), func() { r.Job = "" })
		case o.verb == "hold":
			h.occupy(o.svc, func(id string) []local.Effect { return h.hold(id, o) })
		case o.verb == "move-disk":
			h.occupy(o.svc, func(id string) []local.Effect { return h.moveDisk(id, o) })
		case o.verb == "virsh-start" && slices.Contains(o.nodes, h):
			h.askStartGuard(o.svc)
		}
	}
}

// afterOrAtEnd calls f after a delay, or when the faults end.
func (s *Sim) afterOrAtEnd(delay int64, f func()) {
	if delay <= 0 || s.faultsOff {
		f()
		return
	}
	s.after(min(delay, 1000), func() { s.afterOrAtEnd(delay-1000, f) })
}

func (h *host) occupy(service string, begin func(id string) []local.Effect) {
	if p := h.proc; p != nil {
		p.input(func() []local.Effect {
			if result, _, _ := p.core.Occupancy(h.s.time(), service); result != cluster.Success {
				return nil
			}
			return begin(fmt.Sprintf("%s-%d-%d", vmOf(service), h.ID, h.s.now))
		})
	}
}

func (h *host) hold(id string, o order) []local.Effect {
	hold := local.Hold{ID: id, Service: o.svc, By: "root", Until: h.s.time().Add(30 * time.Second)}
	h.holds = append(h.holds, hold)
	h.s.afterOrAtEnd(int64(o.number), func() {
		h.holds = slices.DeleteFunc(h.holds, func(other local.Hold) bool { return other == hold })
		if p := h.proc; p != nil {
			p.input(func() []local.Effect { return p.core.EndHold(h.s.time(), hold) })
		}
	})
	return h.proc.core.AddHold(h.s.time(), hold)
}

func (h *host) moveDisk(id string, o order) []local.Effect {
	core := h.proc.core
	if core.Busy(o.svc) != "" || h.Runs[o.svc] == nil || h.OldCopy(o.svc) != nil {
		return nil
	}
	if h.ambushes == nil {
		h.ambushes = map[string]order{}
	}
	h.ambushes[o.svc] = o
	return core.MoveDisk(h.s.time(), o.svc, cluster.DiskMove{ID: id, Node: h.ID, By: "root", Disk: "vda", From: h.ImageOf(o.svc), To: "/images/" + id})
}

// diskStepBegun springs the ambush of a step, and returns how long the step takes.
func (p *process) diskStepBegun(a local.DiskStep) int64 {
	h, s := p.h, p.h.s
	s.checkDurable(p, a)
	if o, waits := h.ambushes[a.Service]; waits && o.args[1] == string(a.Move.Phase) {
		delete(h.ambushes, a.Service)
		s.after(int64(o.number), func() { p.ambush(a.Service, o.args[2]) })
	}
	if a.Move.Phase == cluster.DiskCopying {
		return between(h.rng, 50, pick[int64](h.rng, 200, 8000))
	}
	return between(h.rng, 1, 50)
}

func (p *process) ambush(service, fault string) {
	s, node := p.h.s, nodeName(p.h.ID)
	do := func(verb string, args ...string) {
		if !s.faultsOff {
			s.do(scenario.Command{Verb: verb, Args: args})
		}
	}
	switch fault {
	case "abort":
		p.input(func() []local.Effect {
			effects, _ := p.core.AbortDiskMove(s.time(), service, "aborted by root")
			return effects
		})
	case "stop", "crash", "resume", "force-off":
		do(fault, service, "at", node)
	case "cut":
		do(fault, node)
		s.after(between(p.h.rng, 1000, 30_000), func() { do("heal") })
	case "peer-killed":
		node, fault = nodeName(s.hosts[int(p.h.ID)%len(s.hosts)].ID), "killed"
		fallthrough
	case "down", "killed":
		do(fault, node)
		s.after(between(p.h.rng, 100, 20_000), func() { do("up", node) })
	}
}

// askStartGuard asks the cluster whether virsh may start a VM. The start itself then fails.
func (h *host) askStartGuard(service string) {
	if h.Runs[service] == nil {
		h.s.ask(h, &request{verb: manualStart, service: service}, func(id string) rgmanager.Event {
			return rgmanager.ManualStart{ID: id, From: h.ID, Service: service}
		})
	}
}

const manualStart cluster.Verb = "manual-start"

// checkHold checks that a migration has respected the holds of its VM, unless its node is failing or leaving.
func (s *Sim) checkHold(p *process, a rgmanager.Migrate) {
	held := slices.ContainsFunc(p.h.holds, func(h local.Hold) bool { return h.Service == a.Service && s.time().Before(h.Until) })
	if urgent := p.core.Leaving() || len(p.h.outages) > 0; held && !(a.Force && urgent) {
		s.fail("I22", "%s has left node %d during its hold", a.Service, p.h.ID)
	}
}

// checkDurable checks that the record on which a guest may resume is on the disk of every node in the owner's view
// that could continue without the others. Otherwise a power cut of all nodes at this moment could lose the guest's next write.
func (s *Sim) checkDurable(p *process, a local.DiskStep) {
	if a.Durable.IsZero() {
		return
	}
	var lacking, holders cluster.NodeIDs
	for _, h := range s.hosts {
		if lostSince := h.diskReplaced && s.overwritten[a.Durable.Hash]; lostSince { // it had stored the record
			continue
		}
		c, _ := vmrecord.Read(simhost.RecordFiles{Data: h.disk.vmRecords}, a.Service, vmrecord.Current) // zero if there is none
		m := p.core.Manager()
		mayTakeOver := m.Online().Has(h.ID) || s.set.twoNode && m.MustBeFenced(h.ID)
		if older := !c.Version.IsZero() && c.Version.Compare(a.Durable) < 0 && c.Version.Hash != a.Durable.Hash; older && mayTakeOver {
			lacking = lacking.With(h.ID)
		}
		if c.Version.Hash == a.Durable.Hash {
			holders = holders.With(h.ID)
		}
	}
	if slices.ContainsFunc(lacking, func(id cluster.NodeID) bool { return s.couldContinue(p, s.host(id), lacking, holders) }) {
		s.fail("I19", "%s may resume on node %d before the nodes %v have stored its record", a.Service, p.h.ID, lacking)
	}
	s.acknowledgeRecord(p, a.Service, a.Durable)
}

// couldContinue reports whether a host that lacks a record could be in a later quorum in which no node has it.
func (s *Sim) couldContinue(p *process, h *host, lacking, holders cluster.NodeIDs) bool {
	c := p.core.Conf()
	switch {
	case s.set.witnessVotes():
		return s.witnessAccepts(h)
	case c.QuorumDisk != nil && !c.HasWitness():
		return s.quorumDevice.epochStamp.Needed() <= h.disk.record.Latest() && h.disk.record.Roster.Of(h.ID) == epochs.Complete
	}
	absent := slices.DeleteFunc(slices.Clone(s.set.nodes), func(id cluster.NodeID) bool { return p.core.Manager().Online().Has(id) || holders.Has(id) })
	return c.DisjointQuorums() || 2*c.VotesOf(slices.Concat(lacking, absent)) >= c.VotesOf(s.set.nodes)
}

// checkImageAtStart checks I19 after disk moves: a VM starts on an image that has its last write. The image's name
// is part of the record, so the limits of I13 apply.
func (s *Sim) checkImageAtStart(h *host, name string, r *simhost.Run) {
	has, last := s.world.Content[h.ImageOf(name)], s.world.Written[name]
	if has < last && s.recordedWrites()[name] < last && s.lostState(name) && s.exempt(i13Kept, subject{host: h, service: name}) {
		s.world.Written[name] = has // a wipe has destroyed every record of the image
		return
	}
	if has < last && s.violated(i13Start, subject{host: h, service: name, run: r}, true) {
		s.fail("I19", "%s starts on node %d on %s, which has write %d of %d", name, h.ID, h.ImageOf(name), has, last)
	}
}

// forgetLostImage forgets the writes to an image whose name was lost with its record, under an exemption from I13.
func (s *Sim) forgetLostImage(h *host, name string) {
	if len(s.runsOn(name)) > 0 {
		return
	}
	if kept := s.recordedWrites()[name]; kept < s.world.Written[name] && s.exempt(i13Kept, subject{host: h, service: name}) {
		s.world.Written[name] = kept
	}
}

// checkIdle checks in a cluster at rest that no VM counts as busy, and that every disk move has ended (I22).
func (s *Sim) checkIdle(st cluster.Status) {
	for _, svc := range st.Services {
		h := s.host(svc.Owner)
		busy := svc.Busy != "" || svc.DiskMove.Active() || h != nil && h.DiskMoves()[svc.Name].ID != ""
		if busy && !s.exempt(i10Settled, subject{status: &st, service: svc.Name}) {
			s.fail("I22", "%s is still busy (%q) or moving a disk (%+v)", svc.Name, svc.Busy, svc.DiskMove)
		}
	}
}
