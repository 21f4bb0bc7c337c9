package confcheck

import (
	"strings"
	"testing"

	"fangnetz/internal/model/conf"
)

func TestResourceAgentsAreMissing(t *testing.T) {
	doc, err := conf.Parse("c", []byte(`<cluster name="a" config_version="1"><rm><service name="s"><mysql name="db"/></service></rm></cluster>`))
	if err != nil {
		t.Fatal(err)
	}
	h := ThisHost(t.TempDir())
	h.Root, h.Resources = t.TempDir(), t.TempDir()
	if findings, _ := h.Check(t.Context(), Proposal{Next: doc}); !strings.Contains(findings.Error(), "c:1:60: warning: <mysql> needs ocf:heartbeat:mysql") {
		t.Errorf("findings:\n%v", findings)
	}
}
