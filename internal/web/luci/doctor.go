package luci

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/admin/doctor"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// examination holds the findings of package doctor's checks on all nodes, most severe first.
type examination struct {
	At    time.Time // time of the checks; zero if they have not run
	Found []cluster.Finding
	// OldCode holds the findings about old code and needed reboots. It has an entry for each node that answered.
	OldCode map[string][]cluster.Finding
}

// oldCode is what the last examination has found out about the old code on one node.
type oldCode struct {
	At    time.Time // zero if the node has not been checked
	Found []cluster.Finding
}

func (q *request) oldCodeOn(node string) oldCode {
	q.session.mu.Lock()
	defer q.session.mu.Unlock()
	if found, checked := q.session.examined.OldCode[node]; checked {
		return oldCode{q.session.examined.At, found}
	}
	return oldCode{}
}

// doctor shows the findings from the last time that this session ran the diagnostic checks.
func (q *request) doctor() error {
	p, _ := q.site.feed.now(q.Context())
	q.session.mu.Lock()
	found := q.session.examined
	q.session.mu.Unlock()
	return q.show("doctor", "Doctor", false, p, found)
}

// NodesOf returns the short names of the nodes that a merged finding is about.
func (p picture) NodesOf(f cluster.Finding) (names []string) {
	for name := range strings.SplitSeq(f.Node, ", ") {
		names = append(names, p.short(name))
	}
	return names
}

// examine runs the doctor's checks on all nodes, as cmand doctor does.
func (q *request) examine() error {
	one := q.session
	next := "/doctor"
	if node := q.FormValue("node"); node != "" {
		next = "/node?" + url.Values{"name": {node}}.Encode()
	}
	return q.begin("check all nodes", next, func(ctx context.Context, c *wire.Client) (outcome, error) {
		answer, err := c.Examine(ctx)
		if err != nil {
			return outcome{}, err
		}
		var found []cluster.Finding
		old := map[string][]cluster.Finding{}
		for _, n := range answer.Nodes {
			old[n.Node] = slices.DeleteFunc(slices.Clone(n.Findings), func(f cluster.Finding) bool { return f.Check != doctor.OldCode })
			found = append(found, n.Findings...)
		}
		found = append(found, doctor.Compare(answer.Nodes)...)
		for _, n := range answer.Silent {
			found = append(found, cluster.Finding{Severity: cluster.FoundError, Node: n.Node, Check: "cmand", Text: "cannot check the node: " + n.Problem})
		}
		facts, _ := c.Facts(ctx) // an error becomes an alarm
		found = doctor.Merge(doctor.WithAlarms(found, facts))
		one.mu.Lock()
		defer one.mu.Unlock()
		one.examined = examination{time.Now(), found, old}
		return outcome{failed: len(found) > 0 && found[0].Severity != cluster.FoundAdvice, text: count(len(found), "finding")}, nil
	})
}
