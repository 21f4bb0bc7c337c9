package luci

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

const shutdownTask = "shut down the cluster"

const shutdownTitle = "Shut down the cluster"

// shutdownPage is the data of the page that guides the user through a shutdown of the whole cluster.
type shutdownPage struct {
	Notices  []string
	Obstacle string
	Stopping bool
	Stopped  bool
	Active   []row
	Failed   []row
}

// EffectsID identifies what the shutdown stops, and what it leaves running.
func (s shutdownPage) EffectsID() string {
	effects := slices.Clone(s.Notices)
	for _, r := range s.Failed {
		effects = append(effects, r.Name, r.Node)
	}
	return digest(fmt.Sprint(effects))
}

func (q *request) shutdownGuide() error {
	p, _ := q.site.feed.now(q.Context())
	return q.show("shutdown", shutdownTitle, true, p, q.shutdownPage(p))
}

func (q *request) shutdownPage(p picture) shutdownPage {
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
	if !stopped {
		notices = append(notices, q.deadlines(p, p.stillActive(), false)...)
	}
	return shutdownPage{notices, p.shutdownObstacle(), stopping, stopped,
		p.rows(func(s cluster.Service) bool { return s.Owner != 0 }), p.rows(func(s cluster.Service) bool { return s.State == cluster.Failed })}
}

// deadlines says when a stop destroys the running guests among some services. `patient` is true if the stop waits
// for a guest that still writes.
func (q *request) deadlines(p picture, services []string, patient bool) (sentences []string) {
	ctx, cancel := context.WithTimeout(q.Context(), statusTimeout)
	defer cancel()
	outline, _ := q.site.feed.cmand.Outline(ctx) // after an error, the deadlines are unknown
	config := &conf.Config{}
	if doc, err := conf.Parse("cluster.conf", []byte(outline)); err == nil {
		config, _ = doc.Config()
	}
	guests := map[string][]string{} // by sentence
	for _, name := range services {
		if s := p.Status.Service(name); s.Owner == 0 || len(s.Domains()) == 0 {
			continue
		}
		text := "A guest that outlasts its stop timeout is destroyed"
		if svc := config.Service(name); svc != nil && svc.VM != nil {
			text = deadline(svc.VM, patient)
		}
		guests[text] = append(guests[text], name)
	}
	for _, text := range slices.Sorted(maps.Keys(guests)) {
		sentences = append(sentences, text+": "+cluster.Abbreviate(guests[text])+".")
	}
	return sentences
}

func deadline(vm *conf.VM, patient bool) string {
	text := fmt.Sprintf("A guest that has not shut down after %.0f s ", vm.StopTimeout.Seconds())
	if patient && !vm.StopTimeoutSet {
		text += "without a write to its disks "
	}
	if vm.NoKill {
		return text + "keeps running, and its stop fails"
	}
	return text + "is destroyed"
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
	if page := q.shutdownPage(p); q.outdated(page.EffectsID()) {
		return q.askAgain("shutdown", shutdownTitle, p, page)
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
