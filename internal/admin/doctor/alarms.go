package doctor

import (
	"cmp"
	"context"
	"slices"
	"time"

	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
)

// released has the check and the severity that --json has shown for an alarm since an earlier release.
var released = map[alarm.Code]struct{ check, severity string }{
	alarm.NoQuorum:        {"quorum", cluster.FoundError},
	alarm.DeviceOffline:   {"quorum", cluster.FoundError},
	alarm.DeviceFault:     {"quorum", cluster.FoundWarning},
	alarm.HeuristicFails:  {"quorum", cluster.FoundWarning},
	alarm.NoReport:        {"protection", cluster.FoundWarning},
	alarm.Unprotected:     {"protection", cluster.FoundWarning},
	alarm.FenceWiring:     {"protection", cluster.FoundError},
	alarm.FenceDevice:     {"protection", cluster.FoundError},
	alarm.WatchdogMissing: {"protection", cluster.FoundError},
	alarm.WatchdogTest:    {"protection", cluster.FoundError},
	alarm.ClockWrong:      {"clocks", cluster.FoundWarning},
	alarm.NoSharedStorage: {"dlm", cluster.FoundWarning},
	alarm.Overcommitted:   {"capacity", cluster.FoundWarning},
	alarm.AntiAffinity:    {"anti-affinity", cluster.FoundWarning},
}

// examinedBy has the checks that find the cause of an alarm themselves, with more detail.
var examinedBy = map[alarm.Code][]string{
	alarm.NodeOffline:     {"cmand"},
	alarm.NodeNotMember:   {"cmand"},
	alarm.NodeUnusable:    {"dlm"},
	alarm.NoSharedStorage: {"dlm"},
	alarm.FenceDevice:     {"fence devices"},
	alarm.BootConflict:    {"services"},
	alarm.MigrationPath:   {"direct path", "ssh"},
}

func findingOf(a alarm.Alarm) cluster.Finding {
	severity := cluster.FoundWarning
	if a.Planned() {
		severity = cluster.FoundAdvice
	} else if a.Severity == alarm.Critical {
		severity = cluster.FoundError
	}
	known := released[a.Code]
	if a.Code == alarm.Unprotected {
		a.Text, a.Action = a.Text+".", ""
	}
	return cluster.Finding{Severity: cmp.Or(known.severity, severity), Check: cmp.Or(known.check, "alarms"),
		Node: a.Node, Alarm: string(a.Code), Text: a.Text, Action: a.Action, Command: a.Command}
}

// statusIfRunning returns the status of the local cmand. Its absence is no fault, because the doctor may be run before
// cmand has ever been started.
func (h *host) statusIfRunning(ctx context.Context) (_ cluster.Status, running bool) {
	if h.Status == nil {
		return cluster.Status{}, false
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	st, err := h.Status(ctx)
	return st, err == nil
}

// localAlarms reports the alarms that only this node knows.
func localAlarms(ctx context.Context, h *host, out *notes) error {
	st, running := h.statusIfRunning(ctx)
	if !running {
		return nil
	}
	st.Lasting = nil // the doctor is asked about this moment
	st.LinksDown = h.stillDown(ctx, st.LinksDown)
	for _, a := range alarm.List(alarm.Facts{Status: st}) {
		f := findingOf(a)
		if unused := a.Code == alarm.DeviceOffline && st.Device.Disk != nil && st.Device.Disk.Unused; unused {
			f.Severity = cluster.FoundWarning
		}
		ofDevice := a.Code == alarm.DeviceOffline || a.Code == alarm.DeviceFault
		blocking := ofDevice && st.Device.Disk != nil && st.Device.Disk.Blocking // witnessStorage reports that
		if a.Local() && !blocking {
			out.addFinding(f)
		}
	}
	return nil
}

// stillDown drops the links that have come up since cmand's last sample, such as one that was just added or repaired.
func (h *host) stillDown(ctx context.Context, sampled []cluster.Link) []cluster.Link {
	if len(sampled) == 0 || h.Membership == nil {
		return sampled
	}
	now, err := h.Membership(ctx)
	if err != nil {
		return sampled
	}
	return slices.DeleteFunc(slices.Clone(sampled), func(l cluster.Link) bool {
		return slices.ContainsFunc(now.Nodes, func(n cluster.Voter) bool { return n.ID == l.Node && l.Number < len(n.Links) && n.Links[l.Number] })
	})
}

// WithAlarms completes the findings of the nodes with the alarms of the cluster, and with what is unproven. It also
// lists the risks that another alarm explains, because it is the only command that prints the protection report.
func WithAlarms(found []cluster.Finding, f alarm.Facts) []cluster.Finding {
	ofNodes := found
	if f.Status.Lasting != nil { // a wrong clock is a finding at once
		f.Status.Lasting = slices.Clone(f.Status.Lasting)
		for _, m := range f.Status.Members {
			f.Status.Lasting = append(f.Status.Lasting, alarm.Key(alarm.ClockWrong, m.Name))
		}
		slices.Sort(f.Status.Lasting)
	}
	for _, a := range alarm.WithConsequences(f) {
		examined := slices.ContainsFunc(ofNodes, func(o cluster.Finding) bool {
			sameNode := o.Node == a.Node || o.Peer != "" && o.Peer == a.Node
			return sameNode && o.Severity != cluster.FoundAdvice && slices.Contains(examinedBy[a.Code], o.Check)
		})
		repeats := examined && a.Severity < alarm.Critical || a.Explained && a.Code != alarm.Unprotected
		if !repeats && (!a.Local() || a.Code == alarm.CmandDown) {
			found = append(found, findingOf(a))
		}
	}
	for _, s := range f.Status.Services {
		if s.AwaitsCapacity && s.Incident != nil { // scripts select this finding by its check
			found = append(found, cluster.Finding{Severity: cluster.FoundWarning, Check: "capacity", Text: s.Incident.Describe(s.Name)})
		}
	}
	if f.Report != nil {
		found = append(found, unproven(*f.Report)...)
	}
	return found
}
