package sim

import (
	"slices"
	"time"

	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// An undisturbed wait for fencing must end by the earliest time that any status has shown. It ends when the victim is fenced or
// back, an agent other than fence_watchdog runs, or the status reports why fencing fails. A fault, and any other
// change of the members or of cluster.conf, cancels the deadline.

// The times are in milliseconds.
const (
	deadlineSlack = 7000   // covers the rounding to seconds, and the start of fence_watchdog
	slowInquiry   = 30_000 // precedes a round at startup, when the status no longer shows a wait
)

// shownWait is a deadline, and the circumstances in which a process has shown it.
type shownWait struct {
	until  int64
	text   string
	traced string // the latest cause in the trace
	circumstances
}

type circumstances struct {
	viewAt            int64
	version, attempts int
	failure           string
}

// checkDeadlines reads the status of every cmand each second.
func (s *Sim) checkDeadlines() {
	s.after(1000, s.checkDeadlines)
	for _, h := range s.hosts {
		p := h.proc
		if p == nil || p.core.Manager() == nil {
			continue
		}
		earlier := p.shownWaits
		p.shownWaits = nil
		changing := s.reform || !p.core.InStep() || p.core.Manager().AwaitsProbe()
		if changing || len(p.evictionPendingSince) == 0 || slices.ContainsFunc(s.hosts, p.hasStalledPeer) {
			continue
		}
		st := p.core.Manager().Status(h.ID)
		p.core.ExplainWaits(&st, s.time())
		p.shownWaits = map[cluster.NodeID]shownWait{}
		for _, f := range st.Fencing {
			s.checkDeadline(p, f, earlier[f.Node])
		}
	}
}

func (s *Sim) checkDeadline(p *process, f cluster.Fencing, w shownWait) {
	now := circumstances{p.viewAt, p.version, f.Attempts, f.LastError}
	if w.circumstances != now {
		w = shownWait{circumstances: now}
	}
	if f.Wait != nil && f.Wait.Until != 0 {
		if until := s.now + time.Unix(f.Wait.Until, 0).Sub(s.time()).Milliseconds(); w.until == 0 || until < w.until {
			w.until, w.text = until, f.Waiting
		}
		if f.Wait.Why != w.traced {
			w.traced = f.Wait.Why
			s.trace(p.h.ID, "log: status of node %d: %s", f.Node, f.Waiting)
		}
	}
	slack := int64(deadlineSlack)
	if f.Waiting == "" {
		slack += slowInquiry
	}
	if w.until != 0 && s.now > w.until+slack {
		s.fail("deadline", "node %d still waits for node %d, %d s after the time that it has shown: %s", p.h.ID, f.Node, (s.now-w.until)/1000, w.text)
	}
	p.shownWaits[f.Node] = w
}

// hasStalledPeer reports whether a cmand in the ring is stopped or slowed down, or holds its events back for a write to
// its disk.
func (p *process) hasStalledPeer(h *host) bool {
	persists := func(o *op) bool { _, ok := o.task.Action.(local.Persist); return ok }
	if h.ring != p.h.ring || h.proc == nil {
		return false
	}
	cannotWrite := h.How("epoch", "") != simhost.Works || h.How("store", "") != simhost.Works
	return cannotWrite || h.Muted() || h.hangs+1000 > h.s.now || h.proc.stalledUntil+1000 > h.s.now || slices.ContainsFunc(h.proc.tasks, persists)
}

// endShownWaits ends the waits for the victim of an agent that acts.
func (s *Sim) endShownWaits(p *process, a rgmanager.Fence) {
	if n := p.core.Conf().NodeByID(a.Victim); n != nil && a.Method < len(n.Fence) && p.core.Conf().KindOf(n.Fence[a.Method]) == conf.FenceWatchdog {
		return
	}
	for _, h := range s.hosts {
		if h.proc != nil {
			delete(h.proc.shownWaits, a.Victim)
		}
	}
}
