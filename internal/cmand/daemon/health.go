package daemon

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/host/health"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/vmrecord"
)

const (
	// checkTime is the timeout of the readiness check for a dry run or a move.
	checkTime = 10 * time.Second
	// checkAnswerTime is how long a node waits for the answer beyond the time limit of the check.
	checkAnswerTime = 5 * time.Second
)

// healthChecks connects the health monitor with the cluster.
type healthChecks struct {
	*link
	monitor *health.Monitor
	// diskRivals returns the services that have a disk of a VM.
	diskRivals func(ctx context.Context, c *conf.Config, service string) []string
	// checkRecord is Executor.checkRecord.
	checkRecord func(ctx context.Context, c *conf.Config, svc *conf.Service, here bool) error
	// usedByMember is startGuard.usedByMember.
	usedByMember func(ctx context.Context, service string, runs bool, detached string) string
	// renew is recordSyncer.renewRecord.
	renew func(ctx context.Context, service string) (changed bool)
	// keeper is Executor.keeper.
	keeper func(*conf.Config) vmrecord.Keeper
	// replacements is Daemon.replacements.
	replacements func(ctx context.Context, service string) rgmanager.DevicesReplaced
	// doubtRoutes schedules a test of the migration paths.
	doubtRoutes func()
	// awaitsHook holds true for each VM that lacked a disk at the last check of its migration's target, which a
	// libvirt hook there may supply.
	awaitsHook sync.Map
	// rescanned holds the size for which each device was rescanned last, by path.
	rescanned sync.Map
}

// checkQuestion asks a member to check now whether it could run some VMs. The member multicasts its updated
// health report before it answers.
type checkQuestion struct {
	question
	health.Question
}

func (h *healthChecks) activeText(ctx context.Context) (text string) {
	h.query(ctx, func() { text = h.core.Text() })
	return text
}

// SubmitHealth implements [health.Cluster].
func (h *healthChecks) SubmitHealth(ctx context.Context, report cluster.NodeHealth) {
	h.runOnLoop(context.WithoutCancel(ctx), func() []local.Effect { return h.core.SetHealth(time.Now(), report) })
}

// askChecks asks the members in `questions` to run a readiness check, in parallel, and returns their answers.
// This node's replica then has the current health report of each member whose check completed.
func (h *healthChecks) askChecks(ctx context.Context, limit time.Duration, questions map[cluster.NodeID]health.Question) map[cluster.NodeID]answer {
	var members cluster.NodeIDs
	h.query(ctx, func() { members = h.core.View().Members })
	ctx, cancel := context.WithTimeoutCause(ctx, limit+checkAnswerTime, errLate)
	defer cancel()
	answers := map[cluster.NodeID]answer{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, id := range members {
		if what, asked := questions[id]; asked {
			wg.Go(func() {
				a := h.askMember(ctx, id, limit, func(q *question) unreplicated { return unreplicated{Check: &checkQuestion{*q, what}} })
				mu.Lock()
				defer mu.Unlock()
				answers[id] = a
			})
		}
	}
	wg.Wait()
	return answers
}

func (h *healthChecks) answerCheck(ctx context.Context, q checkQuestion) {
	report, err := h.monitor.CheckNow(ctx, q.Question, q.Time)
	a := answer{ID: q.ID, Ready: &report}
	if len(q.MigrateTo) > 0 { // the status must agree with the dry run
		h.doubtRoutes()
	}
	h.runOnLoop(ctx, func() []local.Effect {
		if err != nil {
			a.Ready, a.Problem = nil, h.conf().Secrets.Redact(err.Error())
		}
		data, err := json.Marshal(unreplicated{Answer: &a})
		if err != nil {
			return nil // without an answer, the question times out on the node that asked
		}
		// SendUnreplicated queues the answer behind this node's earlier events, so that it cannot overtake the health
		// report that CheckNow has submitted.
		return h.core.SendUnreplicated(time.Now(), data)
	})
}

// Gate implements [Health].
func (h *healthChecks) Gate(ctx context.Context, service string) *cluster.Problem {
	return h.monitor.Gate(ctx, service)
}

// AbandonedMedia implements [Health].
func (h *healthChecks) AbandonedMedia(service string) []string {
	return h.monitor.AbandonedMedia(service)
}

// AwaitFirst implements [Health].
func (h *healthChecks) AwaitFirst(ctx context.Context) { h.monitor.AwaitFirst(ctx) }

// recheckAfter repeats the readiness check of a VM on the nodes involved in its failed start or migration.
func (h *healthChecks) recheckAfter(ctx context.Context, failed rgmanager.Action) {
	switch a := failed.(type) {
	case rgmanager.Start:
		h.monitor.Recheck(a.Service)
	case rgmanager.Migrate:
		h.doubtRoutes()
		h.monitor.Recheck(a.Service)
		h.wg.Go(func() {
			h.askChecks(ctx, checkTime, map[cluster.NodeID]health.Question{a.To: {Services: []string{a.Service}}})
		})
	}
}
