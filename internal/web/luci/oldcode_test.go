package luci

import (
	"net/url"
	"strings"
	"testing"
)

func TestNodeShowsOldCode(t *testing.T) {
	l := start(t)
	l.setStatus(t, sample())
	b, node := l.as(t, "configure"), sample().Members[0].Name
	path := "/node?name=" + url.QueryEscape(node)
	if _, page := b.get(path); !strings.Contains(page, "Check now") || strings.Contains(page, "needs no reboot") {
		t.Errorf("before the check:\n%s", page)
	}
	b.post("/examine", "token", b.token(), "node", node)
	b.ended()
	if _, page := b.get(path); !strings.Contains(page, "corosync runs old code") || strings.Contains(page, "could be better") {
		t.Errorf("after the check:\n%s", page)
	}
}
