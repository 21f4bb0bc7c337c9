package confcheck

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

func TestUndefinedVM(t *testing.T) {
	h := &Host{Defined: func(_ context.Context, vm string) (bool, error) { return vm == "here", nil }}
	doc, err := conf.Parse("c", []byte(`<cluster name="a" config_version="2"><rm><vm name="here"/><vm name="there"/><vm name="typo"/></rm></cluster>`))
	if err != nil {
		t.Fatal(err)
	}
	next, _ := doc.Config()
	reports := func(vm string) *cluster.Capacity { return &cluster.Capacity{Unmanaged: []cluster.Guest{{Name: vm}}} }
	// This node has undefined the third VM since its last report.
	members := []cluster.Member{{Local: true, Capacity: reports("typo")}, {Capacity: reports("there")}, {QuorumDevice: true}, {Name: "offline"}}
	for count, want := range map[int]string{3: "vm:typo is not defined in libvirt on any node;", 4: "only if another node defines it"} {
		got := h.undefined(t.Context(), Proposal{Next: doc, Status: &cluster.Status{Members: members[:count]}}, next, &conf.Config{})
		if len(got) != 1 || !strings.Contains(got[0].Message, want) {
			t.Errorf("%d members: %v; want only %q", count, got, want)
		}
	}
}

func TestAutostartOfAnAddedVM(t *testing.T) {
	h := ThisHost(t.TempDir())
	h.Autostart, h.Home = t.TempDir(), ""
	if err := os.WriteFile(filepath.Join(h.Autostart, "web.xml"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	doc, err := conf.Parse("c", []byte(`<cluster name="a" config_version="2"><rm><vm name="web"/></rm></cluster>`))
	if err != nil {
		t.Fatal(err)
	}
	next, _ := doc.Config()
	for active, want := range map[*conf.Config]bool{nil: true, next: true, {}: false} {
		got := h.findings(t.Context(), Proposal{Next: doc, Active: doc}, next, active)
		if strings.Contains(got.Error(), "libvirt autostarts") != want {
			t.Errorf("beside %v, the findings are %v", active, got)
		}
	}
}
