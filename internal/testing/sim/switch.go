package sim

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// powerSwitch is what a host's fence agents reach.
type powerSwitch struct{ *host }

// agents are the ways in which fencing a host goes wrong: the agent fails, it
// cuts the power and says that it failed, it fails and the power goes later, it
// does not end, it works from one host only, it reports success and does
// nothing, or it is wired to another host and cuts that one off.
//
// The last two are lies. As long as the victim is in the ring they are seen
// through; once it is not, no decision of the cluster can help: the VM then
// runs twice, and the alarm must say so.
var agents = []string{"fails", "anyway", "late", "hangs", "from1", "from2", "lies", "wrong"}

// how is the way in which fencing a host by a device goes; empty: it works.
func (h *host) how(device string) simhost.Outcome { return cmp.Or(h.agent[device], h.agent[""]) }

// reachesDevice reports whether a fence device of a victim answers this host.
func (h *host) reachesDevice(victim *host, device string) bool {
	answers := []simhost.Outcome{simhost.Works, simhost.Lies, "wrong", "anyway", "late", "refuses", simhost.Outcome("from" + h.ID.String())}
	return !h.portDown() && slices.Contains(answers, victim.how(device))
}

// agentPatience is how long fence_ipmilan repeats its request to a silent BMC, in milliseconds.
const agentPatience = 20_000

// awaitsBMC reports whether an agent is still repeating its request.
func (o *op) awaitsBMC() bool {
	h, s := o.p.h, o.p.h.s
	var victim *host
	switch a := o.task.Action.(type) {
	case rgmanager.Fence:
		if s.device(a) == "power" {
			victim = s.host(a.Victim)
		}
	case rgmanager.Inquire:
		if a.Power && slices.Contains(s.set.fencing, "power") {
			victim = s.host(a.About)
		}
	}
	silent := victim != nil && (h.portDown() || victim.how("power") == "fails")
	return silent && s.now < o.began+agentPatience
}

// device is what a method uses.
func (s *Sim) device(a rgmanager.Fence) string {
	if methods := s.set.fencing; a.Method < len(methods) {
		return methods[a.Method]
	}
	return "power"
}

// lieTime is how long after a lie the cluster may take, beyond the time in which
// a dead node leaves the ring, to have heard and disproved it.
const lieTime = 5000

var errSilent = errors.New("the switch does not answer")

// Fence runs one method.
func (h powerSwitch) Fence(ctx context.Context, c *conf.Config, a rgmanager.Fence) ([]cluster.Attempt, error) {
	device, victim := h.s.device(a), h.s.host(a.Victim)
	tried := []cluster.Attempt{{Method: device, Device: device}}
	if canceledWait := device == "watchdog" && ctx.Err() != nil; !victim.gone && a.Op != (rgmanager.Op{}) && !canceledWait {
		h.s.fences = append(h.s.fences, h.s.now)
	}
	err := h.fabricFence(device, victim, a)
	switch {
	case err != nil:
		tried[0].Error = err.Error()
	case victim.cut && device == "fabric" && ctx.Err() == nil:
		victim.cutBy, victim.cutAt = h.proc, h.s.now
	}
	return tried, err
}

func (h powerSwitch) fabricFence(device string, victim *host, a rgmanager.Fence) error {
	if a.Op != (rgmanager.Op{}) && device != "watchdog" { // neither fence_node, nor a wait that switches nothing off
		h.s.checkFenced(victim, h.host)
	}
	act := func(hit *host) {
		if manual := a.Op == (rgmanager.Op{}); manual || hit != victim { // not the cluster's decision
			h.s.nodeFaultAt[hit.ID] = h.s.now
		}
		hit.lose(h.host, device, a.Split)
	}
	how := victim.how(device)
	if how == simhost.Outcome("from"+h.ID.String()) {
		how = simhost.Works
	}
	switch {
	case device == "watchdog" && a.SelfFence == 0:
		return errors.New("it has announced no watchdog")
	case device == "watchdog":
		return nil // it resets itself, and needs no switch
	case h.portDown():
		return errSilent
	case device == "fabric" && h.cut:
		return cluster.ErrFabricFenced
	case device == "fabric" && !h.registered: // only a host that is registered can take another's registration
		return errSilent
	case how == "hangs" && victim.gone: // the agent times out
		return errSilent
	case how == "late":
		h.s.after(between(h.rng, 1000, 15000), func() { act(victim) })
		return errSilent
	case how == "wrong":
		other := h.s.hosts[int(victim.ID)%len(h.s.hosts)]
		act(other)
		other.deceived = other.powered // it is not notified
		victim.belied(h.host, h.mustDoubt(victim, a))
	default:
		if how == simhost.Lies {
			victim.belied(h.host, h.mustDoubt(victim, a))
		}
		if how.Do(func() { act(victim) }) != nil {
			return errSilent
		}
	}
	return nil
}

// fenceNode has an administrator run fence_node at a host, which tells the
// cluster of the first method that succeeds.
func (s *Sim) fenceNode(at, victim *host) {
	p := at.proc
	if p == nil || at == victim {
		return
	}
	for method := range max(1, len(s.set.fencing)) {
		a := rgmanager.Fence{On: at.ID, Victim: victim.ID, Method: method}
		if s.device(a) == "watchdog" {
			continue // fence_node does not block
		}
		var incarnation uint64
		if m := p.core.Manager(); m != nil {
			incarnation = m.Incarnation(victim.ID)
		}
		wasMember := p.core.View().Members.Has(victim.ID) && victim.proc != nil && at.reaches(victim) && at.ring != nil && !at.ring.torn
		if _, err := (powerSwitch{at}).Fence(context.Background(), p.core.Conf(), a); err == nil && at.proc == p {
			if victim.visiblyWrites(at) { // fence_node rejects that success
				continue
			}
			victim.lieHidden = true
			s.nodeFaultAt[victim.ID] = s.now // I20 allows what an administrator asks for, even if the agent has lied
			victim.cutBy = nil               // the administrator's node may be in a partition without quorum
			s.ask(at, &request{verb: "fence_node"}, func(id string) rgmanager.Event {
				return rgmanager.Fenced{Victim: victim.ID, At: s.time().UnixMilli(), FenceNode: &rgmanager.ManualFence{ID: id, From: at.ID, By: "root", Method: method, Incarnation: incarnation, WasMember: wasMember}}
			})
			return
		}
	}
}

// belied notes that a success was reported which is none.
func (h *host) belied(by *host, doubted bool) {
	if h.powered && !h.cut {
		h.s.trace(h.ID, "is said to be cut off, and is not")
		at := h.s.now
		h.lieDoubted = doubted && (h.lied == nil || h.lieDoubted && h.noDeadlineAt < h.liedAt)
		h.lied, h.liedAt, h.apart = by, at, h.apart || h.ring == nil || h.ring != by.ring || h.ring.torn
		wait := 2*h.s.settings(by.disk.conf).conf.RingTimeout().Milliseconds() + lieTime
		var check func()
		check = func() {
			switch {
			case h.liedAt != at || h.apart:
			case h.ring == nil || h.ring.torn: // nobody sees who is there
				h.s.after(wait, check)
			default:
				h.lied = nil // it was seen through
			}
		}
		h.s.after(wait, check)
	}
}

// undetectablyAlive reports whether a fence device has lied about a host, and nothing could show that.
func (h *host) undetectablyAlive() bool {
	return h.lied != nil && h.apart && (!h.s.set.hasWitness() || h.lieHidden)
}

// lose cuts a host off by a device that works. The fabric refuses a host that no
// other has registered: then nothing is there to be taken away, which counts as a
// success.
func (h *host) lose(by *host, device string, leaveOff bool) {
	h.s.checkOutlasted(h, "it is fenced")
	switch {
	case device == "fabric" && h.powered && !h.registered:
		h.belied(by, false)
	case device == "fabric":
		h.s.trace(h.ID, "is cut off from its storage by %d", by.ID)
		h.cut, h.registered = h.powered, false
	default:
		h.s.trace(h.ID, "is fenced by %d", by.ID)
		h.off()
		h.crashed = !leaveOff // the agent has switched it on again
		if leaveOff {
			h.s.leftOff(h)
		} else if h.rng.IntN(2) == 0 {
			h.s.after(between(h.rng, 5000, 40000), h.boot)
		}
	}
}

// Unfence registers this host with its storage; with the failure "lost", the agent
// only says so. What ran here while the host was cut off writes again then.
func (h powerSwitch) Unfence(context.Context, *conf.Config, cluster.NodeID) ([]cluster.Attempt, error) {
	how := h.How("unfence", "")
	if how == simhost.Cleanly {
		return nil, simhost.ErrInjected
	}
	if h.deceived = how == simhost.Lost; !h.deceived {
		if h.cut {
			h.s.checkResumedWrites(h.host)
		}
		h.s.trace(h.ID, "is registered with its storage")
		h.cut, h.registered = false, true
	}
	if how == simhost.Anyway {
		return nil, simhost.ErrInjected
	}
	h.unfenced = true
	return nil, nil
}

// Evict ends a host's corosync, and with it its cmand and what that runs.
func (h powerSwitch) Evict(_ context.Context, id cluster.NodeID) error {
	victim := h.s.host(id)
	if !h.reaches(victim) {
		return errSilent
	}
	h.s.checkFenced(victim, h.host)
	victim.loseRing()
	return nil
}
