package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	epochs "fangnetz/internal/core/epoch"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/timing"
	"fangnetz/internal/model/vmrecord"
)

// process is one life of a host's cmand.
type process struct {
	victimBoots  int  // of the latest victim, when its fence method began
	beganLagging bool // the previous cmand had some state only in memory

	h         *host
	gen       int
	startedAt int64
	core      *local.Core
	records   *vmrecord.Store

	inbox           []func() []local.Effect // not looked at yet
	woken           bool                    // a look is scheduled
	stalledUntil    int64                   // SIGSTOP
	timerAt         int64                   // the next tick; 0: none is scheduled
	crashAfter      int                     // crash before the n-th effect; 0: never
	cut             bool                    // and its host's power with it
	dead            bool
	shutsDownAtExit bool // it fails while its host shuts down, and shuts the guests down first

	joined               bool                     // the ring has ordered its join, or will
	members              []member                 // of the view before
	quorate              bool                     // of that view
	quorateAt            int64                    // since then
	viewAt               int64                    // when that was
	joinedAt             map[cluster.NodeID]int64 // when it last saw each node join
	hadQuorum            bool                     // and a manager, before
	ring                 cluster.RingID
	lives                int                      // of the members, in one number
	dissolvedAt          int64                    // when its manager last lost its quorum
	formed               bool                     // the manager has formed with that view
	manager              *rgmanager.Manager       // that the checks have seen
	applied              uint64                   // events that it had seen
	version              int                      // of cluster.conf in force
	evictionPendingSince map[cluster.NodeID]int64 // since when, by its manager
	locked               bool                     // by an administrator, as it knew last
	lifeOf               map[cluster.NodeID]life
	shown                map[string]string
	shownWaits           map[cluster.NodeID]shownWait // by victim
	audible              audibleVictim
	released             bool               // its manager has allowed it to leave
	health               cluster.NodeHealth // as published last

	tasks []*op               // under way, in the order of their beginning
	asked map[string]*request // by id
}

func (p *process) boot() string { return fmt.Sprintf("b%d", p.gen) }

func (p *process) member() member { return member{p.h.ID, p.gen} }

// spawn starts cmand.
func (h *host) spawn() {
	if h.proc != nil || !h.powered {
		return
	}
	s := h.s
	s.boots++
	unclean, left := h.disk.record.Unclean(h.bootID()), h.disk.record.Clean
	h.standIn, h.withoutCmand = nil, false
	h.disk.record.BootID, h.disk.record.Clean, h.disk.staged = h.bootID(), false, ""
	latest, _ := h.disk.record.Claim(s.codec.Conf(h.disk.conf))
	p := &process{h: h, startedAt: h.s.now, gen: s.boots, asked: map[string]*request{}, quorateAt: s.now, joinedAt: map[cluster.NodeID]int64{}, shown: map[string]string{}, lifeOf: map[cluster.NodeID]life{}, evictionPendingSince: map[cluster.NodeID]int64{}}
	p.beganLagging = latest.Roster.Of(h.ID) == epochs.Lagging
	self := local.Self{Node: h.ID, RunID: p.boot(), BootID: h.bootID(), Unfenced: h.unfenced, Unclean: unclean, Left: left, Epochs: latest, ConfigActive: h.disk.record.WasActive(s.codec.Conf(h.disk.conf)), Versions: h.release}
	self.Intent, self.KeptUntil, self.Installation = h.disk.intent, h.kept, h.installation()
	self.Clock = func(now time.Time) time.Time { return now.Add(h.skew) }
	self.Disarmed, self.Holds, self.DiskMoves = h.disarmed, h.holds, h.DiskMoves()
	self.ManagerStopped = h.managerStopped()
	if h.dog {
		self.Watchdog = timing.DeviceTimeout
	}
	p.openRecords(&self)
	p.core = local.NewCore(self, h.disk.conf, s.codec, s.time())
	h.proc = p
	s.noteActiveFile(h, h.disk.conf)
	s.trace(h.ID, "cmand starts, wary %v", unclean)
	if p.core.Conf().NodeByID(h.ID) == nil {
		h.refuse("it is not a node of its cluster.conf")
		return
	}
	for _, name := range h.Leftovers() {
		h.settleLeftover(name)
	}
	h.armWatchdog(p.core.Conf())
	p.arm()
	p.monitor()
	if !h.corosync {
		h.listed = s.settings(h.disk.conf)
		h.corosync, h.aloneSince = true, s.now
		s.topology()
		return
	}
	h.relist(h.disk.conf)
	h.regroup()
}

// bootID differs each time the host is booted.
func (h *host) bootID() string { return fmt.Sprint(h.Boots) }

// refuse ends a cmand that cannot take part with the cluster.conf that it has.
// systemd tries again.
func (h *host) refuse(why string) {
	s := h.s
	s.trace(h.ID, "cmand does not start: %s", why)
	h.proc.die(cluster.LeftCleanly)
	h.leaveRing()
	s.after(between(h.rng, 4000, 6000), h.spawn)
}

// mend has an administrator help where the lists of nodes keep hosts apart: it
// switches off hosts that the newest list does not have, and copies that list to
// hosts outside the ring.
func (s *Sim) mend() {
	for _, h := range s.hosts {
		p := s.inStep()
		if p != nil && h.powered && s.excluded(p, h.ID) { // its administrator follows the log's advice
			h.cutPower()
			h.on()
		}
		if e := h.witness.election; e != nil && s.anyGone() && h.witness.file.Blocks[e.Awaited().Node].Lease == timing.Forever {
			e.PoweredOff(e.Awaited()) // fence_ack_manual
		}
		if p == nil || !h.gone {
			continue
		}
		waits := p.core.Manager().Status(p.h.ID).AwaitsFencing(h.ID)
		if waits == s.set.twoNode { // the survivor of two may have been fenced itself; or the node left, and something behind
			s.acknowledge(p.h, h)
		}
	}
	if !slices.ContainsFunc(s.hosts, func(h *host) bool { return h.proc == nil || !h.proc.hasQuorum() }) {
		return
	}
	newest := ""
	for _, h := range s.hosts {
		if versionOf(h.disk.conf) > versionOf(newest) {
			newest = h.disk.conf
		}
	}
	if p := s.inStep(); p != nil {
		newest = p.core.Text()
	}
	nodes := s.settings(newest).nodes
	for _, h := range s.hosts {
		switch {
		case !nodes.Has(h.ID):
			h.cutPower()
		case !slices.Equal(h.listed.nodes, nodes):
			s.trace(h.ID, "is brought version %d", versionOf(newest))
			h.disk.conf = newest
			h.kill()
			h.leaveRing()
			h.spawn()
		}
	}
}

// inStep returns a cmand that takes part in a cluster with quorum; nil: there
// is none.
func (s *Sim) inStep() *process {
	for _, h := range s.hosts {
		if p := h.proc; p != nil && p.core.InStep() && p.hasQuorum() && p.core.Conf().NodeByID(h.ID) != nil {
			return p
		}
	}
	return nil
}

// hasQuorum reports whether p goes by its corosync's verdict, and that is good.
func (p *process) hasQuorum() bool {
	m := p.core.Manager()
	return p.quorate && m != nil && m.Quorate
}

// input gives p something to think about.
func (p *process) input(f func() []local.Effect) {
	p.inbox = append(p.inbox, f)
	p.wake()
}

// wake has the process look at its inbox soon.
func (p *process) wake() {
	if p.woken || p.dead {
		return
	}
	p.woken = true
	s := p.h.s
	s.after(max(between(p.h.rng, 0, 3), p.stalledUntil-s.now), func() {
		p.woken = false
		switch {
		case p.dead || len(p.inbox) == 0:
			return
		case p.stalledUntil > s.now:
			p.wake()
			return
		}
		for n := 1 + p.h.rng.IntN(8); n > 0 && len(p.inbox) > 0 && !p.dead; n-- {
			f := p.inbox[0]
			p.inbox = p.inbox[1:]
			p.carryOut(f())
		}
		if !p.dead {
			p.arm()
			if len(p.inbox) > 0 {
				p.wake()
			}
		}
	})
}

// stall holds p up until then.
func (p *process) stall(until int64) {
	p.stalledUntil = until
	p.woken = false
	p.wake()
}

// arm schedules the core's next tick.
func (p *process) arm() {
	s := p.h.s
	at := max(p.core.Next().Sub(epoch).Milliseconds(), s.now)
	if p.timerAt != 0 && p.timerAt <= at {
		return
	}
	p.timerAt = at
	s.after(at-s.now, func() {
		if p.dead || p.timerAt != at {
			return
		}
		p.timerAt = 0
		p.input(func() []local.Effect { return p.core.Tick(s.time()) })
	})
}

// carryOut does what the core wants done, as daemon.Daemon does.
func (p *process) carryOut(effects []local.Effect) {
	h, s := p.h, p.h.s
	s.lockedUp(p, effects)
	for _, e := range effects {
		if p.dead { // an effect has cut its own power
			return
		}
		if s.beforeEffect != nil {
			s.beforeEffect(p, e)
		}
		if p.crashAfter > 0 {
			if p.crashAfter--; p.crashAfter == 0 {
				s.trace(h.ID, "dies before %s", typeName(e))
				if p.cut {
					h.cutPower()
				} else {
					h.kill()
				}
				return
			}
		}
		switch e := e.(type) {
		case local.Send:
			h.send(e.Data)
		case local.Applied:
			if s.Trace != nil {
				s.trace(h.ID, "event %d: %s", p.core.Applied(), e.Event)
			}
			if f, ok := e.Event.(rgmanager.Found); ok {
				s.servicesFound(f)
			}
			s.checkFenceVerified(p, e.Event)
			s.carriedOut(p, e.Event)
			s.followPlan(p, e.Event)
			s.noteAcknowledgedRecords(p, e.Event)
		case *local.Task:
			p.begin(e)
		case local.Cancel:
			for _, o := range p.tasks {
				if o.task == e.Task {
					o.cancel()
				}
			}
		case rgmanager.History:
			s.noteOverride(p, e.Entry)
			if !e.Entry.What.Known() {
				panic("cluster.EntryKinds lacks " + e.Entry.What)
			}
		case rgmanager.Reply:
			s.replied(p, e)
		case local.ConfigActivated:
			s.configured(p, e.Conf)
			p.auditSoon()
			h.armWatchdog(e.Conf)
			text := p.core.Text()
			s.after(between(h.rng, 0, pick[int64](h.rng, 50, 50, 50, 5000)), func() {
				if h.proc == p {
					h.relist(text)
				}
			})
		case local.Keep:
			h.kept = e.Until
		case local.Log:
			if s.Trace != nil {
				s.trace(h.ID, "log: %s %v", e.Text, e.Args)
			}
		case rgmanager.Note:
			if s.Trace != nil {
				s.trace(h.ID, "note: %s", e.Text)
			}
			s.checkRollback(p)
		case local.Exit:
			p.end(e.Err)
			return
		}
	}
	s.stepped(p, effects)
}

// typeName returns the name of an effect's type without its package, so that moving the type
// does not change the trace hash.
func typeName(e local.Effect) string {
	name := fmt.Sprintf("%T", e)
	return name[strings.LastIndex(name, ".")+1:]
}

// end is the end of cmand's Run: unless it left, it destroys its machines. In
// both cases it leaves the ring in order; systemd starts it again if it failed.
func (p *process) end(err error) {
	h, s := p.h, p.h.s
	s.trace(h.ID, "cmand ends: %v", err)
	if errors.Is(err, local.ErrRestart) {
		p.endForRestart()
		return
	}
	if s.planned.promised && errors.Is(err, local.ErrLeft) {
		p.leaveSlowly()
		return
	}
	if h.shutdown {
		defer h.off()
		defer h.shutDownUnmanaged(p.core.Conf())
	}
	if errors.Is(err, local.ErrOverdue) { // VMs and ring are left running
		h.kill()
		return
	}
	left := errors.Is(err, local.ErrLeft)
	if left {
		h.disk.record.Clean = true
		h.leftIsolated, h.leftUnheard = p.leavesIsolated(), p.leavesUnheard()
	} else {
		for _, o := range p.tasks {
			o.cancel()
		}
		for i := range p.core.Conf().Services {
			if !p.core.Disarmed() && !p.core.KeepsAtExit(s.time(), err) {
				p.destroyAtExit(p.core.Conf().Services[i].FullName(), err)
			} else if !p.core.Disarmed() && p.core.HostShutsDown() && p.core.Conf().Services[i].VM != nil {
				p.shutsDownAtExit = true
				h.Stop(p.core.Conf().Services[i].FullName())
			}
		}
		switch _, apart := errors.AsType[*replica.ReleaseError](err); {
		case apart: // systemd does not try again
		case errors.Is(err, local.ErrReplaced): // nor here
			h.turnedAway = h.disk.installation
			if s.faultsOff {
				h.reinstate()
				s.after(1000, h.spawn)
			}
		default:
			s.after(between(h.rng, 1000, 2000)+h.exitDelay(p.core.KeepsAtExit(s.time(), err)), h.spawn)
		}
	}
	p.die(cluster.LeftCleanly)
	h.releaseWatchdog(left && p.core.MayDisarm())
	h.leaveRing()
}

// destroyAtExit is the hard stop by a cmand that cannot continue. It needs a libvirtd that answers.
func (p *process) destroyAtExit(name string, cause error) {
	h, s := p.h, p.h.s
	if h.Runs[name] == nil || h.Muted() && isVM(name) {
		return
	}
	if !s.exempt(i20Exit, subject{host: h, process: p}) {
		s.checkDestroyed(h, name, "cmand ends: "+cause.Error())
	}
	h.Stop(name)
}

// die takes p out of the world.
func (p *process) die(why cluster.Reason) {
	h := p.h
	p.dead = true
	h.s.exits[p.member()] = why
	h.proc, h.unsent = nil, nil
	p.inbox = nil
	for _, o := range p.tasks {
		o.orphan()
	}
	h.regroup()
}
