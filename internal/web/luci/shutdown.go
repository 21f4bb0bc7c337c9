package luci

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

const shutdownTask = "shut down the cluster"

// shutdownGuide shows the page that guides the user through a shutdown of the whole cluster.
func (q *request) shutdownGuide() error {
	p, _ := q.site.feed.now(q.Context())
	q.session.mu.Lock()
	var underWay, ended bool
	for _, t := range q.session.tasks {
		if t.What == shutdownTask {
			underWay, ended = t.Ended.IsZero(), !t.Ended.IsZero() && !t.Failed
		}
	}
	q.session.mu.Unlock()
	down := p.err != nil
	stopped := ended && down || p.stopping && p.stopped()
	stopping := underWay || p.Status.Manager.Stopping && !down
	st := p.Status
	if stopped {
		// cmand may have exited before it reported the last stops, so keep only the frozen services.
		st.Manager.Stopping = true
		st.Services = slices.DeleteFunc(slices.Clone(st.Services), func(s cluster.Service) bool { return s.Flags&cluster.Frozen == 0 })
	}
	notices := strings.FieldsFunc(st.StopAllNotice(), func(r rune) bool { return r == '\n' })
	return q.show("shutdown", "Shut down the cluster", true, p, struct {
		Notices  []string
		Obstacle string
		Stopping bool
		Stopped  bool
		Active   []row
		Failed   []row
	}{notices, p.shutdownObstacle(), stopping, stopped,
		p.rows(func(s cluster.Service) bool { return s.Owner != 0 }), p.rows(func(s cluster.Service) bool { return s.State == cluster.Failed })})
}

// shutdownObstacle returns the reason why a single request cannot stop all nodes, or "" if it can.
func (p picture) shutdownObstacle() string {
	const instead = " Run ccs --stopall --nodisable on a node instead."
	switch {
	case p.err != nil || p.received.IsZero():
		return "cmand is not responding on this node." + instead
	case !p.Status.Quorate:
		return "This partition has no quorum, so the request may not reach all nodes." + instead
	}
	return ""
}

// shutdown stops the whole cluster, like cman_tool leave all force -w.
func (q *request) shutdown() error {
	p, _ := q.site.feed.now(q.Context())
	if obstacle := p.shutdownObstacle(); obstacle != "" {
		return problem{http.StatusConflict, obstacle}
	}
	if err := q.typed(p.Status.Cluster.Name); err != nil {
		return err
	}
	return q.begin(shutdownTask, "/shutdown", func(ctx context.Context, c *wire.Client) (outcome, error) {
		if err := c.LeaveCluster(ctx, wire.Leaving{All: true, Force: true}); err != nil {
			return outcome{}, err
		}
		for ; ctx.Err() == nil; wait.Sleep(ctx, time.Second) {
			_, err := q.site.feed.cmand.Status(ctx)
			if wire.Absent(err) || errors.Is(err, &wire.Refusal{Code: wire.Internal}) {
				return outcome{text: "cmand has stopped on " + p.NodeName(p.Status.Local)}, nil
			}
		}
		return outcome{}, ctx.Err()
	})
}
