package daemon

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/host/fence"
	"fangnetz/internal/host/health"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/wiring"
)

// fenceProblem returns why no method of a node passed a status query, or "" if a method passed or the node
// has none. The watchdog has no status. It passes if it is armed, and is otherwise left out.
func fenceProblem(c *conf.Config, n conf.Node, runs []wire.FenceRun, armed bool) (problem string) {
	isWatchdog := func(r wire.FenceRun) bool { return conf.AgentKind(r.Agent) == conf.FenceWatchdog }
	for method := range slices.Backward(n.Fence) {
		own := func(r wire.FenceRun) bool { return r.Node == n.Name && r.Method == method }
		if !armed && slices.ContainsFunc(runs, func(r wire.FenceRun) bool { return own(r) && isWatchdog(r) }) {
			continue
		}
		i := slices.IndexFunc(runs, func(r wire.FenceRun) bool { return own(r) && !r.OK() && !isWatchdog(r) })
		if i < 0 {
			return ""
		}
		problem = fmt.Sprintf("fence device %s failed its status check: %.400s", runs[i].Name, cluster.FenceCause(c.Secrets.Redact(runs[i].Error)))
	}
	return strings.ToValidUTF8(problem, "")
}

// deviceFault returns "device: cause" if a status query shows that the device cannot fence its node, or else "".
func deviceFault(c *conf.Config, r wire.FenceRun, nodeRuns bool) string {
	switch {
	case r.Name == "" || conf.AgentKind(r.Agent).BuiltIn():
	case !r.OK():
		return strings.ToValidUTF8(fmt.Sprintf("%.400s", cluster.DeviceFailure(r.Name, c.Secrets.Redact(r.Error))), "")
	case r.Result == "status off" && nodeRuns && conf.SwitchesPower(r.Agent):
		return r.Name + ": it reports that the running node is off"
	}
	return ""
}

// fenceFault returns the first deviceFault of a member. Methods with the same agent are alternatives of which one is
// enough, as in a guest cluster with a method for each host.
func fenceFault(c *conf.Config, n conf.Node, runs []wire.FenceRun) string {
	runs = slices.DeleteFunc(slices.Clone(runs), func(r wire.FenceRun) bool { return r.Node != n.Name })
	sortRuns(c, runs)
	faults := map[int]string{}
	for _, r := range runs {
		faults[r.Method] = cmp.Or(faults[r.Method], deviceFault(c, r, true))
	}
	for _, r := range runs {
		if !slices.ContainsFunc(runs, func(other wire.FenceRun) bool { return other.Agent == r.Agent && faults[other.Method] == "" }) {
			return faults[r.Method]
		}
	}
	return ""
}

// saysOff returns the wiring of the methods whose devices all report that a running node is off. Their power-off would
// succeed without effect. As in fenceFault, an alternative that works excuses a method.
func saysOff(c *conf.Config, n conf.Node, runs []wire.FenceRun) (wirings []string) {
	runs = slices.DeleteFunc(slices.Clone(runs), func(r wire.FenceRun) bool { return r.Node != n.Name })
	for _, method := range wiring.PowerMethods(c, n) {
		own := slices.DeleteFunc(slices.Clone(runs), func(r wire.FenceRun) bool { return r.Method != method.Index })
		mayWork := func(r wire.FenceRun) bool { return r.Agent == own[0].Agent && r.Result == "status on" }
		mayBeOn := func(r wire.FenceRun) bool { return r.Result != "status off" }
		if len(own) > 0 && !slices.ContainsFunc(own, mayBeOn) && !slices.ContainsFunc(runs, mayWork) {
			wirings = append(wirings, method.Wiring)
		}
	}
	return wirings
}

// shareFenceResults multicasts the status of the fence devices of the given nodes. With onlyNews, it
// omits unchanged results.
func (f *fenceCommands) shareFenceResults(ctx context.Context, c *conf.Config, nodes []conf.Node, runs []wire.FenceRun, onlyNews bool) {
	if ctx.Err() != nil { // an interrupted query says nothing about the device
		return
	}
	f.runOnLoop(ctx, func() []local.Effect {
		m := f.core.Manager()
		if m == nil {
			return nil
		}
		problems, faults, off := map[cluster.NodeID]string{}, map[cluster.NodeID]string{}, map[cluster.NodeID][]string{}
		for _, n := range nodes {
			known := m.Nodes[n.ID]
			problem := fenceProblem(c, n, runs, known != nil && known.Watchdog != 0)
			fault := ""
			if f.core.View().Members.Has(n.ID) {
				fault = fenceFault(c, n, runs)
			}
			last, checked := m.FenceProblem(n.ID)
			if same := checked && last == problem && m.FenceFault(n.ID) == fault; !onlyNews || !same {
				problems[n.ID] = problem
			}
			if fault != "" {
				faults[n.ID] = fault
			}
			if wirings := saysOff(c, n, runs); len(wirings) > 0 && fault != "" {
				off[n.ID] = wirings
			}
			if !slices.Equal(m.SaysOff(n.ID), off[n.ID]) {
				problems[n.ID] = problem
			}
		}
		if len(problems) == 0 {
			return nil
		}
		return f.core.Multicast(time.Now(), rgmanager.FenceChecked{Node: f.self, Problems: problems, Faults: faults, SaysOff: off})
	})
}

// FenceView implements [health.Fencing].
func (f *fenceCommands) FenceView(ctx context.Context) (v health.FenceView) {
	f.query(ctx, func() {
		if f.core.Manager() == nil {
			return
		}
		m := f.core.Manager()
		st := m.Status(f.self)
		v = health.FenceView{Conf: m.Conf(), Cluster: st.Cluster, Members: f.core.View().Members}
		v.Quiet = st.Quorate && len(st.Fencing) == 0 && st.Manager.Maintenance == "" && !f.checkingDevices.Load()
		for _, id := range v.Members {
			if problem, checked := m.FenceProblem(id); checked && problem+m.FenceFault(id) == "" {
				v.Working = v.Working.With(id)
			}
		}
	})
	return v
}

// QueryDevices implements [health.Fencing].
func (f *fenceCommands) QueryDevices(ctx context.Context, c *conf.Config, victim conf.Node) {
	var runs []wire.FenceRun
	for method := range victim.Fence {
		runs = append(runs, fenceRun{f.runner, c, victim, f.self}.ask(fence.Periodic(ctx), method)...)
	}
	f.shareFenceResults(ctx, c, []conf.Node{victim}, runs, true)
}
