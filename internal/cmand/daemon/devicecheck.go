package daemon

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

const (
	// deviceCheckTimeout is how long one member may take to query the status of all fence devices of all nodes.
	deviceCheckTimeout = 5 * time.Minute
	// parallelDeviceChecks is how many fence methods are queried concurrently. No device gets two queries at once,
	// because many accept only one session.
	parallelDeviceChecks = 8
	// maxDeviceCheckOutput is how many bytes from the end of a fence agent's output are sent to the member that asked.
	maxDeviceCheckOutput = 400
)

var errDeviceCheckRunning = errors.New("fence_check is already running on that node")

// deviceCheckQuestion asks a member to query the fence devices of node Victim, or of all nodes if Victim is 0.
type deviceCheckQuestion struct {
	question
	Victim cluster.NodeID `json:",omitempty"`
}

// CheckFenceDevices queries the status of every fence device of every node, for fence_check. The queries run from
// this node, from each member in turn, or from a sample of the members.
func (f *fenceCommands) CheckFenceDevices(ctx context.Context, q wire.FenceDeviceCheck) (wire.FenceDeviceCheckAnswer, error) {
	var c *conf.Config
	var members cluster.NodeIDs
	sampled := q.All && q.Sample
	if !f.query(ctx, func() { c, members = f.conf(), f.core.View().Members }) {
		return wire.FenceDeviceCheckAnswer{}, errStopping
	}
	answer := wire.FenceDeviceCheckAnswer{Runs: []wire.FenceRun{}}
	f.log.Info("checking fence devices", "all", q.All, "by", server.Caller(ctx))
	byNode, silent := map[cluster.NodeID][]wire.FenceRun{}, map[cluster.NodeID]string{}
	err := f.runDeviceCheck(q.Force, func() {
		if sampled {
			byNode, silent = f.sample(ctx, c, members)
		} else {
			byNode[f.self] = f.queryNodes(ctx, c, c.Nodes)
		}
	})
	switch {
	case errors.Is(err, errDeviceCheckRunning):
		return answer, &wire.Refusal{Code: wire.Busy, Message: "another fence_check is in progress"}
	case err != nil:
		return answer, err
	}
	for _, id := range members {
		if q.All && !sampled && id != f.self && ctx.Err() == nil {
			r := f.askMember(ctx, id, deviceCheckTimeout, func(q *question) unreplicated { return unreplicated{CheckDevices: &deviceCheckQuestion{question: *q}} })
			byNode[id], silent[id] = r.Runs, r.Problem
		}
	}
	if q.All {
		f.checked(ctx)
	}
	if ctx.Err() != nil {
		return answer, context.Cause(ctx)
	}
	for _, n := range c.Nodes {
		sortRuns(c, byNode[n.ID])
		for _, run := range byNode[n.ID] {
			answer.Runs = append(answer.Runs, withArgs(c, run))
		}
		if problem := silent[n.ID]; problem != "" {
			answer.Silent = append(answer.Silent, wire.NodeProblem{Node: n.Name, Problem: problem})
		} else if q.All && !members.Has(n.ID) {
			answer.Silent = append(answer.Silent, wire.NodeProblem{Node: n.Name, Problem: wire.NotMember})
		}
	}
	return answer, nil
}

// checkDevicesFor queries fence devices on behalf of another member's fence_check, and sends the answer.
func (f *fenceCommands) checkDevicesFor(ctx context.Context, q deviceCheckQuestion) {
	answer := answer{ID: q.ID}
	c, err := f.ActiveConfig(ctx)
	if err != nil {
		return
	}
	inTime, cancel := context.WithTimeoutCause(ctx, min(q.Time, deviceCheckTimeout), errLate)
	defer cancel()
	nodes := slices.DeleteFunc(slices.Clone(c.Nodes), func(n conf.Node) bool { return q.Victim != 0 && n.ID != q.Victim })
	var runs []wire.FenceRun
	if err := f.runDeviceCheck(false, func() { runs = f.queryNodes(inTime, c, nodes) }); err != nil {
		answer.Problem = err.Error()
	}
	for _, r := range runs {
		// The node that asked rebuilds the arguments from its own cluster.conf; see withArgs.
		r.Args = ""
		if len(r.Error) > maxDeviceCheckOutput {
			r.Error = "..." + r.Error[len(r.Error)-maxDeviceCheckOutput:]
		}
		answer.Runs = append(answer.Runs, r)
	}
	f.broadcastUnreplicated(ctx, unreplicated{Answer: &answer})
}

// runDeviceCheck runs the given fence device queries. Unless `force` is set, it refuses while other queries are
// running on this node.
func (f *fenceCommands) runDeviceCheck(force bool, queries func()) error {
	if f.checkingDevices.CompareAndSwap(false, true) {
		defer f.checkingDevices.Store(false)
	} else if !force {
		return errDeviceCheckRunning
	}
	queries()
	return nil
}

// queryNodes queries the devices of some nodes from this node. At the timeout it abandons hung agents, but
// still returns a result for every device.
func (f *fenceCommands) queryNodes(ctx context.Context, c *conf.Config, nodes []conf.Node) []wire.FenceRun {
	ctx, cancel := context.WithTimeoutCause(ctx, deviceCheckTimeout, errLate)
	defer cancel()
	var mu sync.Mutex
	var all []wire.FenceRun
	slots, device := make(chan struct{}, parallelDeviceChecks), deviceLocks(c)
	var wg sync.WaitGroup
	for _, n := range nodes {
		r := fenceRun{f.runner, c, n, f.self}
		if len(n.Fence) == 0 {
			all = append(all, r.run(0, 0, conf.Device{}, "error no method"))
		}
	}
	for _, n := range nodes {
		r := fenceRun{f.runner, c, n, f.self}
		for method := range n.Fence {
			wg.Go(func() {
				defer acquire(ctx, append(locks(device, n.Fence[method].Devices), slots))()
				// If ctx is already canceled, fenceRun.ask reports the cancellation and queries no device.
				runs := r.ask(ctx, method)
				mu.Lock()
				defer mu.Unlock()
				all = append(all, runs...)
			})
		}
	}
	wg.Wait()
	f.shareFenceResults(ctx, c, nodes, all, false)
	return all
}

// sortRuns sorts one member's fence device results in the order of cluster.conf.
func sortRuns(c *conf.Config, runs []wire.FenceRun) {
	place := map[string]int{}
	for i, n := range c.Nodes {
		place[n.Name] = i
	}
	slices.SortFunc(runs, func(a, b wire.FenceRun) int {
		return cmp.Or(cmp.Compare(place[a.Node], place[b.Node]), cmp.Compare(a.Method, b.Method), cmp.Compare(a.Device, b.Device))
	})
}

// acquire takes locks in order, until ctx is canceled. The returned function releases the locks that were
// taken.
func acquire(ctx context.Context, locks []chan struct{}) (release func()) {
	var held []chan struct{}
	for _, l := range locks {
		select {
		case l <- struct{}{}:
			held = append(held, l)
		case <-ctx.Done():
		}
	}
	return func() {
		for _, l := range held {
			<-l
		}
	}
}

// deviceLocks returns a lock for each fence device, by name.
func deviceLocks(c *conf.Config) map[string]chan struct{} {
	device := map[string]chan struct{}{}
	for _, dev := range c.FenceDevices {
		device[dev.Name] = make(chan struct{}, 1)
	}
	return device
}

// withArgs restores the agent's arguments, which other members omit from their answers.
func withArgs(c *conf.Config, run wire.FenceRun) wire.FenceRun {
	for _, n := range c.Nodes {
		if n.Name == run.Node && run.Method < len(n.Fence) && run.Device < len(n.Fence[run.Method].Devices) {
			run.Args = fenceRun{conf: c, node: n}.run(run.Method, run.Device, n.Fence[run.Method].Devices[run.Device], "").Args
		}
	}
	return run
}

// locks returns the locks of some devices, sorted by name to prevent deadlocks.
func locks(device map[string]chan struct{}, devices []conf.Device) []chan struct{} {
	var names []string
	for _, d := range devices {
		if device[d.Name] != nil && !slices.Contains(names, d.Name) {
			names = append(names, d.Name)
		}
	}
	slices.Sort(names)
	var all []chan struct{}
	for _, name := range names {
		all = append(all, device[name])
	}
	return all
}
