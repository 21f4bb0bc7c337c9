package luci

import (
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
)

// summary is the top of the Status page.
type summary struct {
	Lead    *banner // the worst alarm, or else the first notice; nil if there is neither
	Healthy bool
	Assumes bool   // the Protection section lists assumptions
	Counts  string // nodes, services and guests; empty if the state is not current or the cluster is stopping
}

// assumption is a condition of failover that the protection report cannot verify.
type assumption struct {
	Text       string
	Link, More string
}

// summarize sets the Verdict, and moves the leading banner into it. It follows foldPast.
func (v *view) summarize() {
	s := &summary{}
	v.Verdict = s
	lead := max(0, slices.IndexFunc(v.Banners, func(b banner) bool { return b.Bad }))
	if len(v.Banners) > 0 {
		s.Lead = new(v.Banners[lead])
		v.Banners = slices.Delete(v.Banners, lead, lead+1)
	}
	if !v.responds || !v.Status.Quorate || v.Planned() || v.ServicesUnknown() {
		return
	}
	unsettled := func(s cluster.Service) bool { return !slices.Contains(settledStates, s.State) }
	known := v.Protection != nil && len(v.unlisted()) == 0
	s.Healthy = s.Lead == nil && known && !slices.ContainsFunc(v.Status.Services, unsettled)
	s.Counts, s.Assumes = v.counts(), len(v.Assumptions()) > 0
}

var settledStates = []cluster.State{cluster.Started, cluster.Disabled, cluster.Stopped}

func (p picture) counts() string {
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
	text := fmt.Sprintf("%d of %s online", online, count(len(columns), "node"))
	if n := len(p.mayStillRun()); n > 0 {
		return fmt.Sprintf("%s. The state of %d of %s is unknown until fencing ends.", text, n, count(len(p.Status.Services), "service"))
	}
	return fmt.Sprintf("%s, %d of %s started, %s running.", text, started, count(len(p.Status.Services), "service"), count(p.runningGuests(), "guest"))
}

// mayStillRun returns the services whose node has yet to be fenced.
func (p picture) mayStillRun() (names []string) {
	for _, s := range p.Status.Services {
		if p.waitsFor(s) != "" {
			names = append(names, s.Name)
		}
	}
	return names
}

// ServicesUnknown reports whether the status may lack services. A cmand that has not joined yet lists none.
func (p picture) ServicesUnknown() bool {
	return p.Blind || len(p.Status.Services) == 0 && p.Status.Manager.ServiceRefusal != cluster.Success
}

// runningGuests counts the running guests of all members, managed or not.
func (p picture) runningGuests() int {
	n := len(p.Status.RunningUnmanaged())
	for _, s := range p.Status.Services {
		booting := s.State == cluster.Starting && p.migration(s.Name) == nil
		startedManually := p.Protection != nil && slices.Contains(p.Protection.RunningDisabled, s.Name)
		if s.Owner != 0 && !booting || startedManually {
			n += len(s.Domains())
		}
	}
	return n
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

// short removes the DNS domain that all nodes share from the end of a name.
func (p picture) short(name string) string {
	var names []string
	for _, m := range p.Status.Members {
		if !m.QuorumDevice {
			names = append(names, m.Name)
		}
	}
	return strings.TrimSuffix(name, commonEnd(names))
}

// shortNames lists the first few nodes, without the DNS domain that all nodes share.
func (p picture) shortNames(nodes []string) string {
	nodes = slices.Clone(nodes)
	for i, name := range nodes {
		nodes[i] = p.short(name)
	}
	return cluster.Abbreviate(nodes)
}

// ProtectionSummary returns the verdict of the protection report, with the limits of what that report examines.
func (p picture) ProtectionSummary() string {
	r := p.Protection
	if !p.Status.Quorate || p.ServicesUnknown() {
		return "The protection is unknown until this node has quorum."
	}
	text := r.Summary()
	if lost := p.mayStillRun(); len(lost) > 0 && r.Services+len(r.Defects) == 0 {
		text = "The protection of " + cluster.Abbreviate(lost) + " is unknown until fencing ends."
	}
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
