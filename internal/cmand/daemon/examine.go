package daemon

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/host/health"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// examineTime is the timeout of cmand doctor on one member. It is longer than the checks take.
const examineTime = 80 * time.Second

var errExamining = errors.New("cmand doctor is already running on that node")

// examiner serves cmand doctor.
type examiner struct {
	*healthChecks
	examineHost func(context.Context) (cluster.Examination, error)
	baseline    func(context.Context, []cluster.Examination) []cluster.Finding
	examining   atomic.Bool
}

// Examine runs the checks of cmand doctor on all members in parallel.
func (e *examiner) Examine(ctx context.Context) (wire.ExamineAnswer, error) {
	all := wire.ExamineAnswer{Nodes: []cluster.Examination{}}
	var c *conf.Config
	var members cluster.NodeIDs
	if !e.query(ctx, func() { c, members = e.conf(), e.core.View().Members }) {
		return all, errStopping
	}
	e.log.Info("running cmand doctor on all members", "by", server.Caller(ctx))
	answers := make([]answer, len(c.Nodes))
	var wg sync.WaitGroup
	allVMs := map[cluster.NodeID]health.Question{}
	for _, id := range members {
		allVMs[id] = health.Question{}
	}
	// Refresh the members' health reports concurrently, so that the cluster status agrees with the findings.
	wg.Go(func() { e.askChecks(ctx, examineTime-checkAnswerTime, allVMs) })
	for i, n := range c.Nodes {
		switch {
		case n.ID == e.self:
			wg.Go(func() { answers[i] = e.examine(ctx) })
		case !members.Has(n.ID):
			answers[i].Problem = "the node is not a member"
		default:
			wg.Go(func() {
				answers[i] = e.askMember(ctx, n.ID, examineTime, func(q *question) unreplicated { return unreplicated{Examine: q} })
			})
		}
	}
	wg.Wait()
	if ctx.Err() != nil {
		return all, context.Cause(ctx)
	}
	for i, n := range c.Nodes {
		if found := answers[i].Found; found != nil {
			all.Nodes = append(all.Nodes, *found)
		} else {
			all.Silent = append(all.Silent, wire.NodeProblem{Node: n.Name, Problem: answers[i].Problem})
		}
	}
	if len(all.Nodes) > 1 {
		// The answer has no list for findings about the whole cluster. They name no node.
		all.Nodes[0].Findings = append(all.Nodes[0].Findings, e.baseline(ctx, all.Nodes)...)
	}
	return all, nil
}

// examineFor runs the checks on this node at another member's request, and sends the answer.
func (e *examiner) examineFor(ctx context.Context, q question) {
	a := e.examine(ctx)
	a.ID = q.ID
	e.broadcastUnreplicated(ctx, unreplicated{Answer: &a})
}

// examine runs the checks on this node. It refuses while an earlier run is in progress.
func (e *examiner) examine(ctx context.Context) answer {
	if !e.examining.CompareAndSwap(false, true) {
		return answer{Problem: errExamining.Error()}
	}
	defer e.examining.Store(false)
	ctx, cancel := context.WithTimeoutCause(ctx, examineTime, errLate)
	defer cancel()
	found, err := wait.Call(ctx, e.examineHost)
	if err != nil {
		return answer{Problem: err.Error()}
	}
	return answer{Found: &found}
}
