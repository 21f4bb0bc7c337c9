package luci

import (
	"cmp"
	"fmt"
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

// banners returns the banners for a cluster status: problems first, then notices.
func banners(p picture, now time.Time) []banner {
	var bad, notices []banner
	add := func(to, text string, args ...any) {
		bad = append(bad, banner{true, fmt.Sprintf(text, args...), to, "What to do"})
	}
	note := func(to, text string, args ...any) {
		notices = append(notices, banner{false, fmt.Sprintf(text, args...), to, "Details"})
	}
	st := p.Status
	switch {
	case p.heard.IsZero() && p.err != nil:
		add("", "cmand is not responding on this node: %s. The cluster state is unknown. Check systemctl status cmand.", wire.SystemError(p.err))
		return bad
	case p.heard.IsZero():
		add("", "cmand is not responding on this node. The cluster state is unknown. Check systemctl status cmand.")
		return bad
	case p.err != nil || now.Sub(p.heard) > stale:
		add("", "cmand is not responding on this node. This page shows the state at %s.", clock(p.heard))
	case st.Manager.ServiceRefusal == cluster.TryAgain:
		add("", "This node has received no cluster messages for %d s. This page shows the last known state.", st.Age/1000)
	}
	if !st.Quorate {
		add("", "This partition has no quorum and cannot start services.")
	}
	for _, f := range st.Fencing {
		text := fmt.Sprintf("%s has been waiting to be fenced since %s. Its services may still be running and cannot fail over yet.", p.NodeName(f.Node), clock(time.Unix(f.Since, 0)))
		if st.Manager.Maintenance == cluster.InMaintenance {
			text += " It will be fenced if it is still missing when maintenance mode ends."
		} else if f.LastError != "" {
			text += fmt.Sprintf(" %s: %s.", attempts(f.Attempts), strings.TrimSuffix(f.Cause(), "."))
		}
		add("/fencing", "%s", text)
	}
	for _, s := range st.Services {
		to := link("/service", "name", s.Name)
		if len(s.DuplicateOn) > 1 {
			var names []string
			for _, id := range s.DuplicateOn {
				names = append(names, p.NodeName(id))
			}
			add(to, "%s is active on %s (split brain) and can corrupt its data. Stop all but one instance immediately.", s.Name, strings.Join(names, " and "))
		}
		switch f := s.Failure; {
		case s.State == cluster.Failed:
			add(to, "%s failed to stop and may still be running on %s. Stop it manually, then disable it.", s.Name, p.NodeName(s.LastOwner))
		case p.waitsFor(s) != "": // the fencing banner of the last owner already covers this service
		case s.Incident != nil:
			add(to, "%s.", s.Incident.Describe(s.Name))
		case f != nil && s.State == cluster.Started:
			note(to, "%s was recovered: %s of %s failed on %s.", s.Name, f.Operation, f.Resource, p.NodeName(f.Node))
		}
		if s.Flags&cluster.Frozen != 0 {
			note(to, "%s is frozen and is not monitored or recovered.", s.Name)
		}
	}
	for _, m := range st.Members {
		to := link("/node", "name", m.Name)
		switch {
		case m.QuorumDevice:
		case st.AwaitsFencing(m.ID): // the fencing banner above already covers this node
		case p.rebootsByPlan(m.ID): // the banner of the plan covers it
			continue
		case !m.Online && m.Configured:
			add(to, "%s is offline.", m.Name)
		case m.Problem != "":
			add(to, "%s cannot run services: %s", m.Name, m.Problem)
		case m.Online && !m.Manager:
			add(to, "%s is online in corosync, but its cmand has not joined the cluster.", m.Name)
		}
		if m.Drained {
			note(to, "%s is drained. No services start on it.", m.Name)
		}
	}
	bad, notices = append(bad, failoverBanners(st)...), append(notices, redundancyBanners(p)...)
	if plan := st.Reboot; plan.Open() && plan.Incident != nil {
		add("", "%s.", plan.Notice())
	} else if plan.Open() {
		note("", "%s.", plan.Notice())
	}
	if notice := st.Manager.Maintenance.Notice(); notice != "" {
		note("", "Cluster %s.", notice)
	}
	if st.Manager.Locked {
		note("", "The cluster is locked. No service is started or recovered, but fencing remains active.")
	}
	return append(bad, notices...)
}

// redundancyBanners returns notices about a planned stop, and about problems that do not stop any service yet.
func redundancyBanners(p picture) (all []banner) {
	note := func(to, text string, args ...any) {
		all = append(all, banner{false, fmt.Sprintf(text, args...), to, "Details"})
	}
	if p.Status.Manager.Stopping {
		note("", "Planned stop: %s.", cluster.StoppingNotice)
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
