package alarm

import (
	"cmp"
	"fmt"
	"slices"

	"fangnetz/internal/model/cluster"
)

var defectCodes = map[cluster.DefectKind]Code{
	cluster.DefectWiring:       FenceWiring,
	cluster.DefectFenceDevice:  FenceDevice,
	cluster.DefectWatchdog:     WatchdogMissing,
	cluster.DefectWatchdogTest: WatchdogTest,
	cluster.DefectMigration:    MigrationPath,
	cluster.DefectStoragePath:  StoragePath,
}

var riskCommands = map[cluster.RiskKind]string{cluster.RiskQuorum: "cman_tool status", cluster.RiskFencing: "fence_check --all -v"}

func usable(m cluster.Member) bool { return m.Online && m.Manager && m.Problem == "" }

func (l *lister) protection(report cluster.Protection) {
	for _, d := range report.Defects {
		a := l.addNode(cmp.Or(defectCodes[d.Kind], Code(d.Kind)), d.Node, d.Text)
		a.plannedIf(rolling(l.Status) && a.Severity < Critical) // a rebooting host takes its BMC and its paths along
	}
	drained := slices.ContainsFunc(l.Members, func(m cluster.Member) bool { return m.Emptied() })
	for _, r := range report.Risks {
		explained := l.explains(r)
		// A migration changes the node and the services of a risk, but not its kind.
		a := l.add(Unprotected, string(r.Kind), r.String())
		a.Affects = r.Services
		if a.Node, a.Command, a.Explained = r.Node, riskCommands[r.Kind], explained; len(r.Services) == 1 {
			a.Service = r.Services[0]
		}
		a.plannedIf(drained || rolling(l.Status) || r.Kind == cluster.RiskSuspended)
	}
	for _, name := range report.RunningDisabled {
		l.addService(GuestDisabled, name, name+" would not fail over: it is disabled, but was last seen running")
	}
}

// explains reports whether an earlier alarm is the cause of a risk.
func (l *lister) explains(r cluster.Risk) bool {
	switch r.Kind {
	case cluster.RiskQuorum:
		return l.has(NodeOffline, DeviceOffline)
	case cluster.RiskSuspended:
		return l.has(Maintenance, Locked)
	case cluster.RiskFencing:
		return slices.ContainsFunc(l.all, func(a Alarm) bool {
			return a.Node == r.Node && slices.Contains([]Code{FenceWiring, FenceDevice, WatchdogMissing, WatchdogTest}, a.Code)
		})
	}
	alone := !slices.ContainsFunc(l.Members, func(m cluster.Member) bool { return usable(m) && m.Name != r.Node })
	return alone && l.has(NodeOffline, NodeUnusable, NodeNotMember) || l.mirrorExplains(r)
}

func (l *lister) capacity() {
	if names := l.RunningUnmanaged(); len(names) > 0 {
		l.add(GuestUnmanaged, l.Cluster.Name, cluster.Abbreviate(names)+" would not fail over: running, but not in cluster.conf").Affects = names
	}
	for _, v := range l.Violations {
		a := l.add(AntiAffinity, v.Group, "the "+v.Describe(l.nodeName(v.Node)))
		a.Node, a.Service = l.nodeName(v.Node), v.Services[0]
	}
	var largest cluster.MiB
	for _, m := range l.Members {
		if c := m.Capacity; c != nil {
			if largest = max(largest, c.Usable); c.Free() < 0 {
				l.addNode(Overcommitted, m.Name, fmt.Sprintf("%s is overcommitted: the VMs have %s and %s is usable", m.Name, c.Allocated.Memory, c.Usable-c.IdleHugePages()))
			}
		}
	}
	for i := range l.Services {
		if s := &l.Services[i]; largest > 0 && s.Size.Memory > largest {
			text := fmt.Sprintf("%s fits on no node: it needs %s and the largest online node has %s for VMs", s.Name, s.Size.Memory, largest)
			l.addService(Overcommitted, s.Name, text).Command = ""
		}
	}
}
