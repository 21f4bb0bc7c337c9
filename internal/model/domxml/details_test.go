package domxml

import (
	"slices"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestInterfacesOf(t *testing.T) {
	got := InterfacesOf(`<domain><devices>
<interface type='bridge'><mac address='52:54:00:AB:00:01'/><source bridge='br0'/><model type='virtio'/></interface>
<interface type='network'><source network='default' bridge='virbr0'/></interface>
<interface type='direct'><source dev='eth1'/></interface></devices></domain>`)
	want := []cluster.VMInterface{{MAC: "52:54:00:ab:00:01", Type: "bridge", Source: "br0", Model: "virtio"}, {Type: "network", Source: "default"}, {Type: "direct", Source: "eth1"}}
	if !slices.Equal(got, want) {
		t.Errorf("InterfacesOf = %+v; want %+v", got, want)
	}
	if got := InterfacesOf("<domain"); got == nil || len(got) > 0 {
		t.Errorf("an unreadable definition has the interfaces %#v; want an empty list", got)
	}
}

func TestSnapshotOf(t *testing.T) {
	if created, state := SnapshotOf(`<domainsnapshot><state>running</state><creationTime>12</creationTime></domainsnapshot>`); created != 12 || state != "running" {
		t.Errorf("SnapshotOf = %d, %q; want 12, running", created, state)
	}
	if created, state := SnapshotOf(`<domainsnapshot><state>running</state><creationTime>x`); created != 0 || state != "" {
		t.Errorf("an unreadable snapshot gives %d, %q", created, state)
	}
}
