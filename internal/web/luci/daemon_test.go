package luci

import (
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/testing/daemontest"
)

// A node is drained on the pages of a real cmand: its dry run says where the machine will
// go, and there it goes.
func TestDrainOnARealDaemon(t *testing.T) {
	c := daemontest.New(t, 2)
	c.World.Define("a", 1)
	const config = `<cluster name="c" config_version="1"><clusternodes><clusternode name="node1" nodeid="1"/><clusternode name="node2" nodeid="2"/></clusternodes><rm><vm name="a"/></rm></cluster>`
	c.Write(config, 1, 2)
	c.Start(1, 2)
	b := inFrontOf(t, c, wire.Operate).as(t, "operator")
	var text string
	waitFor(t, func() bool {
		_, text = b.get("/service?name=vm:a")
		return strings.Contains(text, `good">started</span>`)
	})
	owner, other := "node1", "node2"
	if strings.Contains(text, `<a href="/node?name=node2">node2</a>, since`) {
		owner, other = other, owner
	}
	_, text = b.get("/try?verb=drain&node=" + owner)
	if !strings.Contains(text, fmt.Sprintf("migrate vm:a from %s to %s", owner, other)) || !strings.Contains(text, `action="/act"`) {
		t.Errorf("the dry run says\n%s", text)
	}
	b.post("/act", "token", b.token(), "verb", "drain", "node", owner)
	if text := b.ended(); !strings.Contains(text, "drain "+owner+": <strong>Success") {
		t.Errorf("the drain ends with\n%s", text)
	}
	waitFor(t, func() bool {
		_, text = b.get("/service?name=vm:a")
		return strings.Contains(text, `">`+other+`</a>, since`)
	})
	if want := "A return move is pending: will move back when " + owner + " is undrained."; !strings.Contains(text, want) {
		t.Errorf("the page lacks %q:\n%s", want, text)
	}
	if _, text = b.get("/history"); !strings.Contains(text, "(luci:127.0.0.1) on node1") {
		t.Errorf("the history does not say who asked:\n%s", text)
	}
	for _, verb := range []string{"lock", "undrain&node=" + owner, "disable&service=vm:a"} {
		if status, text := b.get("/try?verb=" + verb); status != 200 || !strings.Contains(text, `action="/act"`) {
			t.Errorf("%s: %d\n%s", verb, status, text)
		}
	}
}
