package daemon

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/host/watchdog"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// auditQuestion asks a member's auditor for one of several things.
type auditQuestion struct {
	question
	Refresh bool               `json:",omitempty"` // repeat the tests
	Routes  bool               `json:",omitempty"` // test the migration paths
	Guests  bool               `json:",omitempty"` // fail if a guest runs
	Prove   *wire.ProofRequest `json:",omitempty"` // make a real test for the user By
	Expire  *expiryQuestion    `json:",omitempty"`
	By      string             `json:",omitempty"`
	// Config is a cluster.conf whose changes are to be tested: the fence devices of Victim, or all others if that is 0.
	Config []byte         `json:",omitempty"`
	Victim cluster.NodeID `json:",omitempty"`
}

// auditAnswer answers an auditQuestion.
type auditAnswer struct {
	Found    cluster.Audit
	Problems []string
	Watchdog watchdog.Armed `json:",omitzero"`
	Detail   string         `json:",omitempty"` // of a real test
}

func (a *auditor) askAuditors(ctx context.Context, members []cluster.NodeID, q auditQuestion) []answer {
	return wait.Map(members, len(members), func(id cluster.NodeID) answer { return a.askAuditor(ctx, id, q) })
}

func (a *auditor) askAuditor(ctx context.Context, id cluster.NodeID, q auditQuestion) answer {
	if id == a.self {
		return a.auditFor(ctx, q)
	}
	return a.askMember(ctx, id, q.limit(), func(head *question) unreplicated {
		q.question = *head
		return unreplicated{Audit: &q}
	})
}

func (q auditQuestion) limit() time.Duration {
	if q.Prove != nil {
		return deviceCheckTimeout + fenceReportTimeout
	}
	return auditTime
}

func (a *auditor) answerAudit(ctx context.Context, q auditQuestion) {
	a.broadcastUnreplicated(ctx, unreplicated{Answer: new(a.auditFor(ctx, q))})
}

func (a *auditor) auditFor(ctx context.Context, q auditQuestion) answer {
	ctx, cancel := context.WithTimeoutCause(ctx, q.limit(), errLate)
	defer cancel()
	reply := answer{ID: q.ID}
	var err error
	switch {
	case q.Refresh:
		wait.Wake(a.routesDue)
		a.auditFencing(ctx, true)
		err = a.awaitAudit(ctx)
	case q.Routes:
		reply.Audit.Found.Paths = a.tryEssentialRoutes(ctx, a.tryWithDetours)
		wait.Wake(a.routesDue)
	case q.Guests:
		var runs bool
		if runs, err = a.host.RunsGuests(ctx); runs {
			err = errors.New("a guest runs there")
		}
	case q.Prove != nil:
		reply.Audit.Detail, err = a.prove(ctx, *q.Prove, q.By)
	case q.Expire != nil:
		reply.Audit.Watchdog, err = a.expireHere(ctx, *q.Expire)
	default:
		reply.Audit, err = a.tryHere(ctx, q)
	}
	if err != nil {
		reply.Problem = err.Error()
	}
	return reply
}

// testLaterRoutes begins a test of all members' migration paths. The returned function waits for it, and says why a
// migration would fail that follows an earlier one. The readiness check covers only the paths from a VM's owner.
func (a *auditor) testLaterRoutes(ctx context.Context) func(rgmanager.Action) string {
	members, owners := slices.Collect(maps.Keys(a.auditResults(ctx))), map[string]cluster.NodeID{}
	var c *conf.Config
	a.query(ctx, func() {
		if c = a.conf(); a.core.Manager() != nil {
			for _, s := range a.core.Manager().Status(a.self).Services {
				owners[s.Name] = s.Owner
			}
		}
	})
	done := make(chan struct{})
	var answers []answer
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(ctx, checkTime)
		defer cancel()
		answers = wait.Map(members, len(members), func(id cluster.NodeID) answer {
			if reply := a.askAuditor(ctx, id, auditQuestion{Routes: true}); ctx.Err() == nil {
				return reply
			}
			return answer{} // a slow test says nothing about the path
		})
	}()
	return func(action rgmanager.Action) string {
		m, _ := action.(rgmanager.Migrate)
		i := slices.Index(members, m.On)
		if i < 0 || c == nil || owners[m.Service] == m.On {
			return ""
		}
		<-done
		return answers[i].Audit.Found.Paths[c.NodeName(m.To)]
	}
}
