package luci

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// banner is a message about a problem, or about a setting that an administrator may forget to undo.
type banner struct {
	Bad  bool // a problem, as opposed to a notice
	Text string
	Link string // URL of the page with details; may be empty
	More string // text of the link
}

// stale is the age of the cluster status at which a banner says that cmand is not responding.
const stale = 3 * pulse

// attempts returns a sentence that says n attempts have failed.
func attempts(n int) string {
	if n == 1 {
		return "One attempt has failed"
	}
	return fmt.Sprintf("%d attempts have failed", n)
}

// responding reports whether the status is current.
func (p picture) responding(now time.Time) bool { return p.err == nil && now.Sub(p.received) <= stale }

// alarm returns a banner about a problem.
func alarm(to, text string, args ...any) banner {
	return banner{true, fmt.Sprintf(text, args...), to, "What to do"}
}

// banners returns the banners for a cluster status: problems first, then notices.
func banners(p picture, now time.Time) []banner {
	st := p.Status
	var bad, notices []banner
	switch {
	case p.received.IsZero() && p.err != nil:
		return []banner{alarm("", "cmand is not responding on this node: %s. The cluster state is unknown. Check systemctl status cmand.", wire.SystemError(p.err))}
	case p.received.IsZero():
		return []banner{alarm("", "cmand is not responding on this node. The cluster state is unknown. Check systemctl status cmand.")}
	case p.stopped():
	case !p.responding(now):
		bad = append(bad, alarm("", "cmand is not responding on this node. This page shows the state at %s.", clock(p.received)))
	case st.Manager.ServiceRefusal == cluster.TryAgain:
		bad = append(bad, alarm("", "This node has received no cluster messages for %d s. This page shows the last known state.", st.Age/1000))
	}
	if p.Planned() { // the stop explains the missing nodes, quorum and services, but not a danger to data
		return slices.Concat(bad, dangerBanners(p), []banner{p.plannedStopBanner()})
	}
	if !st.Quorate {
		bad = append(bad, alarm("", "This partition has no quorum and cannot start services."))
	}
	if st.Waiting != "" {
		notices = append(notices, notice("", "Waiting for quorum: %s.", st.Waiting))
	}
	bad = append(bad, dangerBanners(p)...)
	for _, b := range slices.Concat(serviceBanners(p), nodeBanners(p), failoverBanners(st), redundancyBanners(p), modeBanners(st)) {
		if b.Bad {
			bad = append(bad, b)
		} else {
			notices = append(notices, b)
		}
	}
	return append(bad, notices...)
}

// notice returns a banner about something that needs no immediate action.
func notice(to, text string, args ...any) banner {
	return banner{false, fmt.Sprintf(text, args...), to, "Details"}
}

// dangerBanners reports the nodes and services that may write to disks outside the cluster's control.
func dangerBanners(p picture) (all []banner) {
	st := p.Status
	for _, f := range st.Fencing {
		text := fmt.Sprintf("%s has been waiting to be fenced since %s. Its services may still be running and cannot fail over yet.", p.NodeName(f.Node), clock(time.Unix(f.Since, 0)))
		if st.Manager.Maintenance == cluster.InMaintenance {
			text += " It will be fenced if it is still missing when maintenance mode ends."
		} else if f.LastError != "" {
			text += fmt.Sprintf(" %s: %s.", attempts(f.Attempts), strings.TrimSuffix(f.Cause(), "."))
		}
		if f.Waiting != "" {
			text += " Reason for the delay: " + f.Waiting + "."
		}
		all = append(all, alarm("/fencing", "%s", text))
	}
	for _, s := range st.Services {
		if len(s.DuplicateOn) > 1 {
			var names []string
			for _, id := range s.DuplicateOn {
				names = append(names, p.NodeName(id))
			}
			all = append(all, alarm(link("/service", "name", s.Name), "%s is active on %s (split brain) and can corrupt its data. Stop all but one instance immediately.", s.Name, strings.Join(names, " and ")))
		}
		if s.State == cluster.Failed {
			all = append(all, alarm(link("/service", "name", s.Name), "%s failed to stop and may still be running on %s. Stop it manually, then disable it.", s.Name, p.NodeName(s.LastOwner)))
		}
	}
	return all
}

func serviceBanners(p picture) (all []banner) {
	for _, s := range p.Status.Services {
		to := link("/service", "name", s.Name)
		switch f := s.Failure; {
		case s.State == cluster.Failed || p.waitsFor(s) != "": // dangerBanners covers this service
		case s.Incident != nil:
			all = append(all, alarm(to, "%s.", s.Incident.Describe(s.Name)))
		case f != nil && s.State == cluster.Started:
			all = append(all, notice(to, "%s was recovered: %s of %s failed on %s.", s.Name, f.Operation, f.Resource, p.NodeName(f.Node)))
		}
		if s.Flags&cluster.Frozen != 0 {
			all = append(all, notice(to, "%s is frozen and is not monitored or recovered.", s.Name))
		}
	}
	return all
}

func nodeBanners(p picture) (all []banner) {
	for _, m := range p.Status.Members {
		to := link("/node", "name", m.Name)
		switch {
		case m.QuorumDevice:
		case p.Status.AwaitsFencing(m.ID): // dangerBanners covers this node
		case p.rebootsByPlan(m.ID): // the banner of the plan covers it
			continue
		case !m.Online && m.Configured:
			all = append(all, alarm(to, "%s is offline.", m.Name))
		case m.Problem != "":
			all = append(all, alarm(to, "%s cannot run services: %s", m.Name, m.Problem))
		case m.Online && !m.Manager:
			all = append(all, alarm(to, "%s is online in corosync, but its cmand has not joined the cluster or is leaving it.", m.Name))
		}
		if m.Drained {
			all = append(all, notice(to, "%s is drained. No services start on it.", m.Name))
		}
	}
	return all
}

// modeBanners reports a rolling reboot, maintenance mode and the lock.
func modeBanners(st cluster.Status) (all []banner) {
	if plan := st.Reboot; plan.Open() {
		all = append(all, banner{Bad: plan.Incident != nil, Text: plan.Notice() + "."})
	}
	if text := st.Manager.Maintenance.Notice(); text != "" {
		all = append(all, notice("", "Cluster %s.", text))
	}
	if st.Manager.Locked {
		all = append(all, notice("", "The cluster is locked. No service is started or recovered, but fencing remains active."))
	}
	return all
}

// redundancyBanners returns notices about problems that do not stop any service yet.
func redundancyBanners(p picture) (all []banner) {
	note := func(to, text string, args ...any) {
		all = append(all, notice(to, text, args...))
	}
	if d := p.Status.Device; d != nil && (!d.Voting || d.Problem != "") {
		note("", "The %s %s needs attention: %s.", d.Title(), d.Name, cmp.Or(d.Problem, "it casts no vote"))
	}
	for _, m := range p.Status.Members {
		to := link("/node", "name", m.Name)
		if c := m.Capacity; c != nil && c.Free() < 0 {
			note(to, "%s is overcommitted: its VMs have %s, and %s is usable.", m.Name, c.Allocated.Memory, c.Usable)
		}
		if s := m.Storage; s != nil && s.State == cluster.StorageUnavailable {
			note(to, "Shared storage is unavailable on %s: %s.", m.Name, s.Reason)
		}
	}
	for _, v := range p.Status.Violations {
		note(link("/service", "name", v.Services[0]), "The %s.", v.Describe(p.NodeName(v.Node)))
	}
	return all
}
