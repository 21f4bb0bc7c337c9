package luci

import (
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
)

// summary is the verdict at the top of the Status page.
type summary struct {
	Healthy  bool
	Assumes  bool   // the Protection section lists assumptions
	Headline string // empty if only the banners have something to report
	Counts   string // nodes, services and guests
}

// assumption is a condition of failover that the protection report cannot verify.
type assumption struct {
	Text       string
	Link, More string
}

// Summary returns the verdict on the cluster, or nil if its state is not current or it is stopping.
func (v view) Summary() *summary {
	if !v.responds || !v.Status.Quorate || v.Planned() {
		return nil
	}
	running, unprotected := v.countGuests()
	s := &summary{Counts: v.counts(running), Assumes: len(v.Assumptions()) > 0}
	unsettled := func(s cluster.Service) bool { return !slices.Contains(settledStates, s.State) }
	quiet := !slices.ContainsFunc(v.Banners, func(b banner) bool { return !b.past }) && !slices.ContainsFunc(v.Status.Services, unsettled)
	switch {
	case unprotected == 1:
		s.Headline = "1 running guest is not protected."
	case unprotected > 1:
		s.Headline = fmt.Sprintf("%d running guests are not protected.", unprotected)
	case v.Protection == nil:
		s.Headline = "The protection of the services is unknown."
	case quiet && len(v.unlisted()) == 0:
		s.Healthy, s.Headline = true, "The cluster is healthy."
	}
	return s
}

var settledStates = []cluster.State{cluster.Started, cluster.Disabled, cluster.Stopped}

func (p picture) counts(guests int) string {
	columns, online, started := p.columns(), 0, 0
	for _, c := range columns {
		if c.Online {
			online++
		}
	}
	for _, s := range p.Status.Services {
		if s.State == cluster.Started {
			started++
		}
	}
	return fmt.Sprintf("%d of %s online, %d of %s started, %s running.",
		online, count(len(columns), "node"), started, count(len(p.Status.Services), "service"), count(guests, "guest"))
}

// countGuests counts the running guests of all members, managed or not, and those that would not survive the failure
// of a node.
func (p picture) countGuests() (running, unprotected int) {
	var report cluster.Protection
	if p.Protection != nil {
		report = *p.Protection
	}
	endangered := report.Unprotected()
	protected, unprotected := 0, len(p.Status.RunningUnmanaged())
	for _, s := range p.Status.Services {
		_, hasRisk := slices.BinarySearch(endangered, s.Name)
		booting := s.State == cluster.Starting && p.migration(s.Name) == nil
		switch guests := len(s.Domains()); {
		case s.Owner == 0 && slices.Contains(report.RunningDisabled, s.Name):
			unprotected += guests
		case s.Owner == 0 || booting:
		case hasRisk || s.NoFailoverTarget || s.Flags&cluster.Frozen != 0 || slices.Contains(report.Pinned, s.Name):
			unprotected += guests
		default:
			protected += guests
		}
	}
	return protected + unprotected, unprotected
}

// unlisted returns the members that have not reported their guests.
func (p picture) unlisted() (nodes []string) {
	for _, m := range p.Status.Members {
		if m.Manager && m.Capacity == nil {
			nodes = append(nodes, m.Name)
		}
	}
	return nodes
}

// Assumptions returns what the summary and the protection report take for granted.
func (p picture) Assumptions() (all []assumption) {
	add := func(nodes []string, text, to, more string) {
		if len(nodes) > 0 {
			all = append(all, assumption{fmt.Sprintf(text, p.shortNames(nodes)), to, more})
		}
	}
	if r := p.Protection; r != nil {
		add(r.FencedOnlyByBMC, "A failed node's BMC still has power. Only a BMC can fence %s, so after a power failure the services wait for fence_ack_manual. A second fence method closes this gap.", "", "")
		add(r.FenceUnproven, "The fence devices of %s switch the right machine. While no guest runs, fence_check --prove can test that.", "", "")
		add(r.Unproven, "%s can start on the other nodes. A relocation to each node proves that.", "", "")
		add(r.FenceUnchecked, "The fence devices of %s work. They have not been tested yet.", "/fencing", "Test them")
	}
	add(p.unlisted(), "No unmanaged guest runs on %s. The list of guests is still missing there.", "", "")
	return all
}

// shortNames lists the first few nodes, without the DNS domain that all nodes share.
func (p picture) shortNames(nodes []string) string {
	nodes = slices.Clone(nodes)
	for _, c := range p.columns() {
		if i := slices.Index(nodes, c.Name); i >= 0 {
			nodes[i] = c.Short
		}
	}
	return cluster.Abbreviate(nodes)
}

// ProtectionSummary returns the verdict of the protection report, with the limits of what that report examines.
func (p picture) ProtectionSummary() string {
	r := p.Protection
	text := r.Summary()
	if len(r.Risks) > 0 { // the report's total includes the services that are still starting
		text = "At risk if a node fails: " + cluster.Abbreviate(r.Unprotected()) + "."
	}
	unverified := len(r.FencedOnlyByBMC)+len(r.FenceUnchecked)+len(r.FenceUnproven) > 0
	if unverified && len(r.Risks)+len(r.Defects)+len(r.Unproven) == 0 && r.Services > 0 {
		text = strings.TrimSuffix(text, ".") + ", provided that the failed node can be fenced."
	}
	if names := p.Status.RunningUnmanaged(); len(names) > 0 {
		text += " Unmanaged guests do not fail over: " + cluster.Abbreviate(names) + "."
	}
	return text
}
