package luci

import (
	"context"
	"html"
	"strings"
	"testing"

	"fangnetz/internal/admin/confcheck"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/daemontest"
)

func (f *fake) Objections(context.Context, []byte) ([]string, error) { return nil, nil }

// The review shows every finding that cmand has for an update, including those that only
// cmand can know. TestHarmfulUpdates in the lab covers the commands.
func TestReviewShowsTheFindingsOfAnUpdate(t *testing.T) {
	c := daemontest.New(t, 2)
	c.Adjust = func(_ cluster.NodeID, o *daemon.Options) {
		o.Validate = func(ctx context.Context, next, active *conf.Document, st *cluster.Status, forecast []cluster.Impact, _ bool) (findings, effects conf.Faults) {
			findings, effects = confcheck.Remote.Check(ctx, confcheck.Proposal{Next: next, Active: active, Status: st, Forecast: forecast})
			return append(findings, conf.Fault{File: next.File(), Severity: conf.Warning, Message: "a finding about the host"}), effects
		}
	}
	const config = `<cluster name="c" config_version="1"><clusternodes><clusternode name="node1" nodeid="1"/><clusternode name="node2" nodeid="2"/></clusternodes><rm/></cluster>`
	c.Write(config, 1, 2)
	c.Start(1, 2)
	b := inFrontOf(t, c, wire.Configure).as(t, "root")
	next := strings.NewReplacer(`version="1"`, `version="2"`, "<rm/>", `<rm><service name="s"><ip address="192.0.2.511"/><teapot name="a"/></service></rm>`).Replace(config)
	answer, err := c.Node(1).Update(t.Context(), "", "cluster.conf", []byte(next))
	if err != nil || len(answer.Faults) != 1 || len(answer.Warnings) < 3 {
		t.Fatalf("update = %+v, %v; want the address refused, and warnings about fencing, teapot and the host", answer, err)
	}
	_, page := b.get("/configuration/text")
	_, was := edited(t, page)
	b.post("/configuration/text", "token", b.token(), "seen", was, "text", next)
	_, page = b.get("/configuration/review")
	for _, want := range append(answer.Faults, answer.Warnings...) {
		if !strings.Contains(html.UnescapeString(page), want) {
			t.Errorf("the review lacks %q:\n%s", want, page)
		}
	}
	if strings.Contains(page, "Push to all nodes") {
		t.Error("the review offers to apply the file")
	}
}
