package daemon

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"fangnetz/internal/cluster"
	"fangnetz/internal/conf"
	"fangnetz/internal/socket"
	"fangnetz/internal/wire"
)

const (
	// rehearseTime is what one member has for all devices of all nodes.
	rehearseTime = 5 * time.Minute
	// rehearseAtOnce is how many methods are asked at once. No device is asked
	// twice at once: many take one session alone.
	rehearseAtOnce = 8
	// maxRehearsed bounds what an agent's last words take in an answer, in bytes.
	maxRehearsed = 400
)

var errRehearsing = errors.New("fence_check is already running on that node")

// Rehearse asks every device of every node for its state: from here, or from
// each member, one after the other.
func (f *fenceCommands) Rehearse(ctx context.Context, q wire.Rehearsal) (wire.RehearsalAnswer, error) {
	var c *conf.Config
	var members cluster.NodeIDs
	if !f.query(ctx, func() { c, members = f.conf(), f.replica.View().Members }) {
		return wire.RehearsalAnswer{}, errStopping
	}
	answer := wire.RehearsalAnswer{Runs: []wire.FenceRun{}}
	f.log.Info("checking fence devices", "all", q.All, "by", socket.Caller(ctx))
	runs, err := f.rehearse(ctx, c, q.Force)
	switch {
	case errors.Is(err, errRehearsing):
		return answer, &wire.Refusal{Code: wire.Busy, Message: "another fence_check is in progress"}
	case err != nil:
		return answer, err
	}
	byNode := map[cluster.NodeID][]wire.FenceRun{f.local: runs}
	silent := map[cluster.NodeID]string{}
	for _, id := range members {
		if !q.All || id == f.local {
			continue
		}
		r := f.askMember(ctx, id, rehearseTime, func(q *question) aside { return aside{Rehearse: q} })
		if ctx.Err() != nil {
			return answer, context.Cause(ctx)
		}
		for _, run := range r.Runs {
			byNode[id] = append(byNode[id], withArgs(c, run))
		}
		if r.Problem != "" {
			silent[id] = r.Problem
		}
	}
	for _, n := range c.Nodes {
		answer.Runs = append(answer.Runs, byNode[n.ID]...)
		if problem := silent[n.ID]; problem != "" {
			answer.Silent = append(answer.Silent, wire.NodeProblem{Node: n.Name, Problem: problem})
		} else if q.All && !members.Has(n.ID) {
			answer.Silent = append(answer.Silent, wire.NodeProblem{Node: n.Name, Problem: "the node is not a member"})
		}
	}
	return answer, nil
}

// rehearseFor does it for another member, and answers.
func (f *fenceCommands) rehearseFor(ctx context.Context, q question) {
	answer := answer{ID: q.ID}
	c, err := f.ActiveConfig(ctx)
	if err != nil {
		return
	}
	inTime, cancel := context.WithTimeoutCause(ctx, min(q.Time, rehearseTime), errLate)
	defer cancel()
	runs, err := f.rehearse(inTime, c, false)
	if err != nil {
		answer.Problem = err.Error()
	}
	for _, r := range runs {
		r.Args = "" // the node that asked has the same cluster.conf
		if len(r.Error) > maxRehearsed {
			r.Error = "..." + r.Error[len(r.Error)-maxRehearsed:]
		}
		answer.Runs = append(answer.Runs, r)
	}
	f.broadcastAside(ctx, aside{Answer: &answer})
}

// rehearse asks every device from here. Who hangs is left behind when the time
// is over; the answer is complete all the same.
func (f *fenceCommands) rehearse(ctx context.Context, c *conf.Config, force bool) ([]wire.FenceRun, error) {
	if f.runner == nil {
		return nil, errNoRunner
	}
	if f.rehearsing.CompareAndSwap(false, true) {
		defer f.rehearsing.Store(false)
	} else if !force {
		return nil, errRehearsing
	}
	ctx, cancel := context.WithTimeoutCause(ctx, rehearseTime, errLate)
	defer cancel()
	var mu sync.Mutex
	var all []wire.FenceRun
	room := make(chan struct{}, rehearseAtOnce)
	device := map[string]chan struct{}{}
	for _, dev := range c.FenceDevices {
		device[dev.Name] = make(chan struct{}, 1)
	}
	var wg sync.WaitGroup
	for _, n := range c.Nodes {
		r := fenceRun{f.runner, c, n, f.local}
		if len(n.Fence) == 0 {
			all = append(all, r.run(0, 0, conf.Device{}, "error no method"))
		}
	}
	for _, n := range c.Nodes {
		r := fenceRun{f.runner, c, n, f.local}
		for method := range n.Fence {
			wg.Go(func() {
				for _, l := range append(locks(device, n.Fence[method].Devices), room) {
					select {
					case l <- struct{}{}:
						defer func() { <-l }()
					case <-ctx.Done(): // then it is not asked any more, but answered for
					}
				}
				runs := r.ask(ctx, method)
				mu.Lock()
				defer mu.Unlock()
				all = append(all, runs...)
			})
		}
	}
	wg.Wait()
	f.shareFenceResults(ctx, c, c.Nodes, all, false)
	place := map[string]int{}
	for i, n := range c.Nodes {
		place[n.Name] = i
	}
	slices.SortFunc(all, func(a, b wire.FenceRun) int {
		return cmp.Or(cmp.Compare(place[a.Node], place[b.Node]), cmp.Compare(a.Method, b.Method), cmp.Compare(a.Device, b.Device))
	})
	return all, nil
}

// withArgs puts the arguments back into another member's answer.
func withArgs(c *conf.Config, run wire.FenceRun) wire.FenceRun {
	for _, n := range c.Nodes {
		if n.Name == run.Node && run.Method < len(n.Fence) && run.Device < len(n.Fence[run.Method].Devices) {
			run.Args = fenceRun{conf: c, node: n}.run(run.Method, run.Device, n.Fence[run.Method].Devices[run.Device], "").Args
		}
	}
	return run
}

// locks are those of a method's devices, in an order that is the same for all.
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
