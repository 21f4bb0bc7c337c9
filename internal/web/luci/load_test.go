package luci

import (
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestLoadAndAdviceAreShown(t *testing.T) {
	l, st := start(t), sample()
	st.Balance = &cluster.Balance{Nodes: []cluster.NodeLoad{{Node: name("node1"), Percent: 97, Busy: true}}, VMs: map[string]float64{name("vm:web"): 1.5},
		Advice: &cluster.AdvisedMove{Service: name("vm:web"), To: name("node2"), Reason: "<b>figures"}}
	viewer, admin := l.as(t, "look"), l.as(t, "configure")
	for path, want := range map[string][]string{
		"/":                                      {"last minute: 97%", "&lt;b&gt;figures", "Migrate…"},
		link("/node", "name", name("node1")):     {"last minute: 97%"},
		link("/service", "name", name("vm:web")): {"last minute: 1.50"},
	} {
		waitFor(t, func() bool {
			l.setStatus(t, st)
			_, text := admin.get(path)
			return containsAll(text, want)
		})
	}
	if _, text := viewer.get("/"); !strings.Contains(text, "figures") || strings.Contains(text, "Migrate…") {
		t.Errorf("a viewer must see the advice without its button:\n%s", text)
	}
}
