package luci

import (
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestEveryVerbHasAButton(t *testing.T) {
	l := start(t)
	b := l.as(t, "operate")
	_, all := b.get("/")
	st := guestStates()
	st.Manager.Locked, st.Manager.Maintenance = true, cluster.InMaintenance
	st.Services[0].Flags = cluster.Partial
	l.setStatus(t, st)
	_, status := b.get("/")
	if !strings.Contains(status, "Maintenance mode suspends recovery") {
		t.Error("no banner shows maintenance mode")
	}
	for _, path := range links(status) {
		_, text := b.get(path)
		all += text
	}
	for _, info := range cluster.Verbs {
		verb := string(info.Verb)
		if !strings.Contains(all, `name="verb" value="`+verb+`"`) {
			t.Errorf("no page offers %s", verb)
		}
		b.post("/act", "token", b.token(), "verb", verb, "service", name("vm:web"), "node", name("node3"))
		b.ended()
		if got := l.take(); !strings.HasPrefix(got, verb+" ") {
			t.Errorf("%s sent %q to cmand", verb, got)
		}
	}
}

func TestMigrateProposesATarget(t *testing.T) {
	_, text := start(t).as(t, "operate").get(link("/try", "verb", "migrate", "service", name("vm:web")))
	if !strings.Contains(text, `name="node" value="node3`) {
		t.Errorf("node3 is not proposed:\n%s", text)
	}
}
