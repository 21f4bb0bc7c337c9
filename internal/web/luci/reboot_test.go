package luci

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

func (f *fake) Reboot(_ context.Context, r wire.RebootRequest) (wire.Answer, error) {
	if r.DryRun {
		return wire.Answer{DryRun: &cluster.DryRun{Steps: []string{name(fmt.Sprint("drain ", r.Nodes))}}}, nil
	}
	f.do("reboot", r.Nodes, r.All, r.Cancel, r.StopVMs)
	return wire.Answer{}, nil
}

func TestOnlyAdministratorsReboot(t *testing.T) {
	l := start(t)
	for _, role := range []string{"look", "operate", "configure"} {
		b, may := l.as(t, role), role == "configure"
		_, status := b.get("/")
		code, preview := b.get(link("/reboot", "node", name("node1"), "stop-vms", "1"))
		previewed := strings.Contains(preview, "drain [1]&lt;b&gt;") && strings.Contains(preview, `type="hidden" name="stop-vms"`)
		if strings.Contains(status, "Reboot all nodes…") != may || previewed != may || (code == 403) == may || l.take() != "" {
			t.Errorf("%s gets the preview %d\n%s", role, code, preview)
		}
		if code, _ := b.post("/reboot"); code != 403 || l.take() != "" {
			t.Errorf("%s without a token: %d", role, code)
		}
		for want, form := range map[string][]string{
			"reboot [1] false false true": {"node", name("node1"), "stop-vms", "1"},
			"reboot [] true false false":  nil,
			"reboot [] false true false":  {"cancel", "1"},
		} {
			b.post("/reboot", append(form, "token", b.token())...)
			b.ended()
			if got := l.take(); strings.Contains(got, want) != may {
				t.Errorf("%s sends %q, and cmand gets %q", role, form, got)
			}
		}
	}
}

func TestPlannedRebootIsNoFault(t *testing.T) {
	l := start(t)
	b := l.as(t, "configure")
	st := cluster.Status{Quorate: true, Local: 1, Manager: cluster.Manager{Running: true},
		Members: []cluster.Member{{ID: 1, Name: "a", Configured: true, Online: true, Manager: true}, {ID: 2, Name: "b", Configured: true, Drained: true}},
		Reboot:  &cluster.RebootPlan{State: cluster.PlanRunning, Nodes: []cluster.RebootNode{{ID: 2, Name: "b", Step: cluster.RebootRebooting}}}}
	l.setStatus(t, st)
	if _, text := b.get("/"); strings.Contains(text, "banner bad") || !strings.Contains(text, "node 1 of 1: b: rebooting") {
		t.Errorf("during the reboot:\n%s", text)
	}
	st.Reboot = &cluster.RebootPlan{State: cluster.PlanRunning, Risks: []string{"no <failover>"},
		Nodes: []cluster.RebootNode{st.Reboot.Nodes[0], {ID: 1, Name: "a", Step: cluster.RebootDone, Warning: "vm:web stays"}}}
	l.setStatus(t, st)
	if _, text := b.get("/"); !strings.Contains(text, "Risk: no &lt;failover&gt;") || !strings.Contains(text, "done; vm:web stays") {
		t.Errorf("the page lacks the risk or the warning:\n%s", text)
	}
	st.Reboot = &cluster.RebootPlan{State: cluster.PlanStopped, Nodes: st.Reboot.Nodes, Incident: &cluster.Incident{Kind: cluster.IncidentStopped, Cause: "b has not returned"}}
	l.setStatus(t, st)
	_, text := b.get("/")
	for _, want := range []string{"b is offline", "is stopped: b has not returned", `href="/reboot?node=b">Continue…`} {
		if !strings.Contains(text, want) {
			t.Errorf("after the failure, the page lacks %q:\n%s", want, text)
		}
	}
}
