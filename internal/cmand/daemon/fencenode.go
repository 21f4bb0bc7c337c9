package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// FenceRunner runs fence agents, one method at a time (package fence). The returned attempts, one per agent
// run, are in the order of the devices in cluster.conf, and omit devices that did not run. A misconfigured
// method has a single attempt, for the faulty device, which need not be the first. Canceling ctx kills the
// agent.
type FenceRunner interface {
	// Method runs the devices of a node's fence method until one fails. `index` counts the methods from 0.
	// This package passes a selfFence of 0, because fence_node does not wait for the victim's watchdog.
	Method(ctx context.Context, c *conf.Config, node cluster.NodeID, index int, selfFence time.Duration) ([]cluster.Attempt, error)
	// Unfence runs all devices of <unfence>, even after one has failed.
	Unfence(ctx context.Context, c *conf.Config, node cluster.NodeID) ([]cluster.Attempt, error)
	// Status queries the state of all devices of a method, even after one has failed.
	Status(ctx context.Context, c *conf.Config, node cluster.NodeID, method int) ([]cluster.DeviceState, error)
}

// fenceCommands serves fence_node, fence_check and fence_ack_manual.
type fenceCommands struct {
	*link
	runner          FenceRunner
	inquirer        Inquirer
	witness         Witness
	checked         func(context.Context)                      // called after all members have queried the devices
	endClaim        func(context.Context, cluster.NodeID) bool // see Options.EndClaim
	checkingDevices atomic.Bool                                // whether fence_check is querying the devices from this node
}

// byFenceNode is appended to the user's name in the history entries of fence_node.
const byFenceNode = " (fence_node)"

// Fence runs the fence devices of a node for fence_node. Fencing that the cluster has started continues
// independently.
func (f *fenceCommands) Fence(ctx context.Context, q wire.FenceRequest) (wire.FenceAnswer, error) {
	c, node, err := f.node(ctx, q.Node)
	if err != nil {
		return wire.FenceAnswer{}, err
	}
	var report rgmanager.ManualFence
	if !f.query(ctx, func() {
		if m := f.core.Manager(); m != nil {
			report.Incarnation = m.Incarnation(node.ID)
			report.WasMember = f.core.View().Members.Has(node.ID)
		}
	}) {
		return wire.FenceAnswer{}, errStopping
	}
	r := fenceRun{verifiedRunner{f.runner, f.link, f.witness}, c, node, f.self}
	by := server.Caller(ctx)
	if q.Requester == wire.FencePeerHandler {
		by = "DRBD's fence-peer handler as " + cmp.Or(by, "unknown")
	}
	f.log.Warn("fence_node", "action", q.Action, "node", node.Name, "by", by)
	var a wire.FenceAnswer
	switch q.Action {
	case wire.FenceOn:
		if a = r.unfence(ctx); a.Result == wire.FenceSuccess && !q.Unreported {
			f.reportUnfenced(ctx, node, by)
		}
	case wire.FenceStatus:
		a = r.status(ctx, q.Method)
	default:
		// DRBD asks because it has lost the node, and blocks the guest's writes meanwhile.
		report.WasMember = report.WasMember && q.Requester != wire.FencePeerHandler && f.answers(ctx, node.ID)
		a, report.Method = r.fence(ctx)
	}
	if ctx.Err() != nil {
		return wire.FenceAnswer{}, context.Cause(ctx)
	}
	f.log.Info(fmt.Sprintf("%s %s %s", q.Action, node.Name, a.Result))
	if q.Action == wire.FenceOff && a.Result == wire.FenceSuccess && !q.Unreported {
		err := f.reportFenced(ctx, node, by, report)
		if a.Reported = err == nil; !a.Reported {
			f.log.Info("the cluster did not accept the result of this manual fencing", "node", node.Name, "why", err)
			a.Problem = err.Error()
		}
		_, doubted := errors.AsType[doubt](err)
		switch there, back := f.survives(ctx, c, node.ID, report.Incarnation); {
		case there:
			a.Result, a.Problem = wire.FenceFailed, fmt.Sprintf("the agent reported success, but %s is still a member after %s", node.Name, c.RingTimeout())
		case doubted && !back:
			a.Result = wire.FenceFailed
		}
	}
	return a, nil
}

// pingTime is how long fence_node waits for a sign of life from its victim.
const pingTime = time.Second

// answers reports whether a member is alive now. A lost node stays in the membership until the token timeout.
func (f *fenceCommands) answers(ctx context.Context, id cluster.NodeID) bool {
	ctx, cancel := context.WithTimeout(ctx, pingTime)
	defer cancel()
	return f.askMember(ctx, id, pingTime, func(q *question) unreplicated { return unreplicated{Ping: q} }).Problem == ""
}

// survives waits until a node that was reported as fenced goes offline, for at most the time that corosync
// needs to detect a dead node. The agent's report is not enough, because callers such as DRBD rely on the
// node being off. `back` is true if the node's cmand is no longer the process that `incarnation` identifies.
// `there` is true if the node is still online and `back` is false.
func (f *fenceCommands) survives(ctx context.Context, c *conf.Config, id cluster.NodeID, incarnation uint64) (there, back bool) {
	for end := time.Now().Add(c.RingTimeout() + time.Second); ; {
		there = false
		f.query(ctx, func() {
			m := f.core.Manager()
			back = m != nil && m.Incarnation(id) != incarnation
			there = f.core.View().Online.Has(id) && !back
		})
		if !there || ctx.Err() != nil || time.Now().After(end) {
			return there, back
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// fenceReportTimeout is how long fence_node waits for the cluster's reply. After a node is lost, corosync delivers
// nothing until it has detected the loss.
const fenceReportTimeout = 2 * time.Minute

// reportFenced reports to the cluster that an agent has succeeded. The cluster accepts the report once the
// node is offline, and does not fence the node again. `incarnation` identifies the run of the node's cmand
// before the agent ran.
func (f *fenceCommands) reportFenced(ctx context.Context, node conf.Node, by string, report rgmanager.ManualFence) error {
	ctx, cancel := context.WithTimeoutCause(ctx, fenceReportTimeout, errLate)
	defer cancel()
	r, err := f.request(ctx, func(id string) rgmanager.Event {
		report.ID, report.From, report.By = id, f.self, f.userAtNode(by)+byFenceNode
		return rgmanager.Fenced{Victim: node.ID, At: now(), FenceNode: &report}
	})
	switch {
	case err == nil && r.Result == cluster.Failure && r.Problem != "":
		err = doubt(r.Problem)
	case err == nil && r.Result != cluster.Success:
		err = errors.New(cmp.Or(r.Problem, r.Result.String()))
	}
	return err
}

// doubt is the reason why the cluster does not accept an agent's success.
type doubt string

func (d doubt) Error() string { return string(d) }

// reportUnfenced tells the cluster that a node may use its storage again.
func (f *fenceCommands) reportUnfenced(ctx context.Context, node conf.Node, by string) {
	f.runOnLoop(ctx, func() []local.Effect {
		return f.core.Unfenced(time.Now(), node.ID, f.userAtNode(by)+byFenceNode)
	})
}

// AckFence reports the administrator's confirmation that a node is off.
func (f *fenceCommands) AckFence(ctx context.Context, name string) error {
	return f.acknowledge(ctx, name, server.Caller(ctx), "")
}

// claimTime is how long an acknowledgement waits for the quorum that it has made possible.
const claimTime = 15 * time.Second

func (f *fenceCommands) quorate(ctx context.Context) (is bool) {
	f.query(ctx, func() { is = f.core.Manager() != nil && f.core.Manager().Quorate })
	return is
}

// acknowledge multicasts a local user's confirmation that a node is off. `by` names the user, and `how` is
// appended to the user's name in the history.
func (f *fenceCommands) acknowledge(ctx context.Context, name, by, how string) error {
	c, node, err := f.node(ctx, name)
	if err != nil {
		return err
	}
	if err := f.checkOff(ctx, c, node); err != nil {
		return err
	}
	if !f.quorate(ctx) && f.endClaim(ctx, node.ID) {
		f.log.Warn("an administrator has confirmed that the holder of the quorum disk is off", "node", node.Name, "by", by)
		for end := time.Now().Add(claimTime); !f.quorate(ctx) && time.Now().Before(end) && ctx.Err() == nil; {
			time.Sleep(deviceInterval)
		}
	}
	r, err := f.request(ctx, func(id string) rgmanager.Event {
		return rgmanager.Acknowledged{ID: id, From: f.self, At: now(), By: f.userAtNode(by) + how, Node: node.ID, Incarnation: f.core.Manager().Incarnation(node.ID)}
	})
	switch {
	case err != nil:
		return err
	case r.Result == cluster.NoQuorum:
		return &wire.Refusal{Code: wire.NoQuorum, Message: strings.TrimSuffix(cluster.NoQuorum.String()+"\n"+r.Problem, "\n")}
	case r.Result != cluster.Success:
		return &wire.Refusal{Code: wire.NotWaiting, Message: r.Problem}
	}
	return nil
}

// fenceRun runs the fence devices of one node.
type fenceRun struct {
	runner FenceRunner
	conf   *conf.Config
	node   conf.Node
	self   cluster.NodeID
}

// fence tries the methods in order until one succeeds, and also returns the index of that method.
func (r fenceRun) fence(ctx context.Context) (wire.FenceAnswer, int) {
	a := wire.FenceAnswer{Node: r.node.Name, Result: wire.FenceFailed, Runs: []wire.FenceRun{}}
	if len(r.node.Fence) == 0 {
		a.Result = wire.FenceUndefined
		a.Runs = append(a.Runs, r.run(0, 0, conf.Device{}, "error no method"))
	}
	for i, m := range r.node.Fence {
		if len(m.Devices) == 0 {
			a.Runs = append(a.Runs, r.run(i, 0, conf.Device{}, "error no device"))
			continue
		}
		tried, err := wait.Call(ctx, func(ctx context.Context) ([]cluster.Attempt, error) {
			return r.runner.Method(ctx, r.conf, r.node.ID, i, 0)
		})
		a.Runs = append(a.Runs, r.runs(i, m.Devices, tried)...)
		if err == nil {
			a.Result = wire.FenceSuccess
			return a, i
		}
		a.Problem = err.Error()
		if ctx.Err() != nil {
			break
		}
	}
	return a, 0
}

// unfence runs all devices of <unfence>.
func (r fenceRun) unfence(ctx context.Context) wire.FenceAnswer {
	a := wire.FenceAnswer{Node: r.node.Name, Result: wire.FenceSuccess, Runs: []wire.FenceRun{}}
	if len(r.node.Unfence) == 0 {
		a.Result = wire.FenceUndefined
		return a
	}
	tried, err := wait.Call(ctx, func(ctx context.Context) ([]cluster.Attempt, error) {
		return r.runner.Unfence(ctx, r.conf, r.node.ID)
	})
	a.Runs = append(a.Runs, r.runs(0, r.node.Unfence, tried)...)
	if err != nil {
		a.Result, a.Problem = wire.FenceFailed, err.Error()
	}
	return a
}

// status queries the devices of one method, counted from 1, or of all methods if method is 0.
func (r fenceRun) status(ctx context.Context, method int) wire.FenceAnswer {
	a := wire.FenceAnswer{Node: r.node.Name, Result: wire.FenceSuccess, Runs: []wire.FenceRun{}}
	switch {
	case len(r.node.Fence) == 0:
		a.Result = wire.FenceUndefined
		a.Runs = append(a.Runs, r.run(0, 0, conf.Device{}, "error no method"))
	case method > len(r.node.Fence):
		a.Result = wire.FenceFailed
		a.Runs = append(a.Runs, r.run(method-1, 0, conf.Device{}, "error method number"))
	default:
		for i := range r.node.Fence {
			if method == 0 || method == i+1 {
				a.Runs = append(a.Runs, r.ask(ctx, i)...)
			}
		}
	}
	for _, run := range a.Runs {
		if !run.OK() && a.Result == wire.FenceSuccess {
			a.Result, a.Problem = wire.FenceFailed, run.Error
		}
		a.On = a.On || run.Result == "status on"
	}
	// A device that could not be queried must not count as success, which callers would read as "the node is
	// off".
	if wire.Untested(a.Runs) {
		a.Result, a.Problem = wire.FenceFailed, "the fence agent has no status action"
	}
	return a
}

// ask queries the devices of one method, counted from 0.
func (r fenceRun) ask(ctx context.Context, method int) []wire.FenceRun {
	devices := r.node.Fence[method].Devices
	if len(devices) == 0 {
		return []wire.FenceRun{r.run(method, 0, conf.Device{}, "error no device")}
	}
	states, err := wait.Call(ctx, func(ctx context.Context) ([]cluster.DeviceState, error) {
		return r.runner.Status(ctx, r.conf, r.node.ID, method)
	})
	var runs []wire.FenceRun
	for i, device := range devices {
		run := r.run(method, i, device, "status error")
		switch {
		case i >= len(states):
			run.Error = "no answer"
			if err != nil {
				run.Error = err.Error()
			}
		case states[i].Error != "":
			run.Error, run.Exit = states[i].Error, states[i].Exit
		case states[i].NoStatus:
			run.Result = wire.StatusUnsupported
		case states[i].On:
			run.Result = "status on"
		default:
			run.Result = "status off"
		}
		if run.Agent == "" {
			run.Result = "error config agent"
		}
		runs = append(runs, run)
	}
	return runs
}

// runs returns one result entry for each attempt of a method. It matches attempts with devices by name,
// because a misconfigured method has a single attempt, which need not be for its first device.
func (r fenceRun) runs(method int, devices []conf.Device, tried []cluster.Attempt) []wire.FenceRun {
	var runs []wire.FenceRun
	next := 0
	for _, t := range tried {
		at := next
		for at < len(devices) && devices[at].Name != t.Device {
			at++
		}
		if at == len(devices) {
			break
		}
		next = at + 1
		run := r.run(method, at, devices[at], "success")
		run.Agent = cmp.Or(run.Agent, t.Agent)
		switch {
		case t.Error != "" && run.Agent == "":
			run.Result = "error config agent"
		case t.Error != "":
			run.Result = "error from agent"
		}
		run.Error = t.Error
		runs = append(runs, run)
	}
	return runs
}

// run builds the result entry for one call of a fence agent, including the agent's arguments. Values that may
// be secret are masked (docs/dev/rhcs/cman.md, "Fencing semantics").
func (r fenceRun) run(method, index int, device conf.Device, result string) wire.FenceRun {
	run := wire.FenceRun{Node: r.node.Name, From: r.self.String(), Method: method, Device: index, Name: device.Name, Result: result}
	if n := r.conf.NodeByID(r.self); n != nil {
		run.From = n.Name
	}
	if device.Name == "" {
		return run
	}
	args := device.Attrs
	named := slices.ContainsFunc(args, func(a conf.Attr) bool { return strings.Contains(a.Key+"="+a.Value, "nodename=") })
	if !named {
		args = append(args[:len(args):len(args)], conf.Attr{Key: "nodename", Value: r.node.Name})
	}
	for _, f := range r.conf.FenceDevices {
		if f.Name == device.Name {
			run.Agent = f.Agent
			args = append(args[:len(args):len(args)], f.Attrs...)
			break
		}
	}
	for _, a := range args {
		run.Args += a.Redacted() + " "
	}
	return run
}
