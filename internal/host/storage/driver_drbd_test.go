package storage

import (
	"errors"
	"fmt"
	"testing"

	"fangnetz/internal/host/drbd"
	"fangnetz/internal/model/cluster"
)

func TestReplicasBelowDevices(t *testing.T) {
	_, devices := sysfs(t, []string{"pci0/ata1/sda"}, []string{"virtual/drbd0", "", "", "sda"},
		[]string{"virtual/dm-0", "CRYPT-a", "secret", "drbd0"}, []string{"virtual/dm-1", "LVM-a", "vg-vm", "dm-0", "sda"})
	for name, want := range map[string]string{"sda": "[]", "drbd0": "[DRBD device /dev/drbd0]", "dm-1": "[DRBD device /dev/drbd0]"} {
		if got := fmt.Sprint(replicasOf(devices[name])); got != want {
			t.Errorf("the replicas of %s are %s; want %s", name, got, want)
		}
	}
}

func TestJudgeReplica(t *testing.T) {
	const path = "/dev/drbd0"
	fenced, unknown := []drbd.Peer{{Disk: "Outdated"}}, []drbd.Peer{{Disk: "DUnknown"}}
	for _, c := range []struct {
		device drbd.Device
		want   cluster.Severity
	}{
		{drbd.Device{Path: path, Role: "Primary", Disk: "UpToDate", Peers: fenced}, ""},
		{drbd.Device{Path: path, Role: "Primary", Disk: "UpToDate", Peers: unknown}, cluster.StartBlocker},
		{drbd.Device{Path: path, Role: "Primary", Disk: "UpToDate", Peers: unknown, Suspended: true}, cluster.Blocker},
		{drbd.Device{Path: path, Role: "Secondary", Disk: "Outdated", Peers: unknown}, cluster.Blocker},
		{drbd.Device{Path: path, Role: "Primary", Disk: "Diskless", Peers: unknown}, cluster.Failing},
		{drbd.Device{Path: "/dev/drbd1", Disk: "UpToDate", Peers: fenced}, cluster.Blocker},
	} {
		var got cluster.Severity
		_, err := judgeReplica([]drbd.Device{c.device}, Target{Path: path})
		if outage, ok := errors.AsType[*Outage](err); ok {
			got = outage.Severity
		}
		if got != c.want {
			t.Errorf("%+v: %q; want %q", c.device, got, c.want)
		}
	}
}
