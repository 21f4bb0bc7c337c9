package readiness

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/netlink"
)

const mountTable = "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n23 22 0:5 / /nfs rw - nfs4 nas:/vms %s\n"

func TestTargetsAndUnsharedDisks(t *testing.T) {
	root := hostFiles(t)
	writeFiles(t, root, map[string]string{"/proc/self/mountinfo": fmt.Sprintf(mountTable, "rw"), "/nfs/a": "data", "/nfs/b": "data", "/local": "data"})
	if err := os.Symlink("/nfs/../nfs/b", root+"/link"); err != nil {
		t.Fatal(err)
	}
	const disk = "<disk device='%s'><source file='%s'/>%s</disk>"
	node, req := fakeNode(root, &fakeLibvirt{}, device(disk+disk, "cdrom", "/nfs/b", "", "disk", "/nfs/a", ""), device(disk, "disk", "/link", ""),
		device(disk, "cdrom", "/nfs/a", ""), device(disk, "disk", "/local", ""), device(disk, "disk", "/local", ""), device(disk, "disk", "/local", "<transient/>"))
	req.Pinned = []string{"vm:4"}
	expect := func(when, problems string) Report {
		t.Helper()
		var r Report
		text, _ := json.Marshal(Check(t.Context(), node, req))
		if err := json.Unmarshal(text, &r); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, svc := range req.VMs {
			for _, p := range r.Problems[svc.FullName()] {
				got = append(got, fmt.Sprint(svc.Name, ":", p.Severity))
			}
		}
		if fmt.Sprint(got) != problems {
			t.Errorf("%s: %v; want %s", when, r.Problems, problems)
		}
		return r
	}
	uses := expect("at first", "[3:unshared 5:migration]").Uses
	nfs := cluster.Need{Kind: cluster.NeedMount, Name: "/nfs"}
	if len(uses["vm:0"]) != 1 || uses["vm:0"][0].Need != nfs || uses["vm:1"][0].Need != nfs || !uses["vm:2"][0].Need.ReadOnly {
		t.Fatalf("the VMs use %v; want only %v", uses, nfs)
	}
	req.MigrateTo, node.Login = map[string][]string{"vm:1": {"peer"}, "vm:3": {"peer"}}, func(context.Context, conf.Service, string) error { return nil }
	expect("before a migration", "[3:unshared 3:migration 5:migration]")
	req.VMs[3].VM.MigrateOptions = "--unsafe"
	expect("before an unsafe migration", "[3:unshared 5:migration]")
	// The records of VMs 3, 4 and 5 say that /local was on a share. Neither a restricted domain nor a transient
	// overlay makes an old copy usable.
	node.ImageStorage = func(conf.Service) vmrecord.StorageMap {
		return vmrecord.StorageMap{"/local": {Kind: vmrecord.SharedStorage, Mount: "/"}, "/link": {Kind: vmrecord.SharedStorage}}
	}
	if p := expect("with an old copy", "[3:blocker 4:blocker 5:migration 5:blocker]").Problems["vm:3"][0]; p.Need.Kind != cluster.NeedCurrentDisk {
		t.Errorf("an old copy gives %v", p)
	}
	node.ImageStorage = nil
	req.Hung = []cluster.Need{nfs}
	if r := expect("with a hung mount", "[0:hung 1:hung 2:hung 3:unshared 5:migration]"); r.Problems["vm:0"][0] != r.Problems["vm:1"][0] || !reflect.DeepEqual(r.Uses["vm:1"], uses["vm:1"]) {
		t.Errorf("the VMs on one hung mount have %v and use %v", r.Problems, r.Uses)
	}
	req.Hung = nil
	writeFiles(t, root, map[string]string{"/proc/self/mountinfo": fmt.Sprintf(mountTable, "ro")})
	expect("with a read-only mount", "[0:failing 1:failing 3:unshared 5:migration]")

	writeFiles(t, root, map[string]string{"/proc/self/mountinfo": fmt.Sprintf(mountTable, "rw")})
	if err := os.Remove(root + "/nfs/a"); err != nil {
		t.Fatal(err)
	}
	if p := Probe(t.Context(), node, uses["vm:0"][0]); p != nil {
		t.Errorf("a deleted sample gives %v", p)
	}
}

func TestLostUplink(t *testing.T) {
	bridge := netlink.Link{Name: "br0", Kind: "bridge", Up: true, Carrier: true}
	guest := netlink.Link{Name: "vnet0", Kind: "tun", Master: "br0", Up: true, Carrier: true}
	port := func(name string, up, carrier bool) netlink.Link {
		return netlink.Link{Name: name, Master: "br0", Up: up, Carrier: carrier}
	}
	down := netlink.Link{Name: "eth0"}
	for name, tc := range map[string]struct {
		links netlink.Links
		want  string
	}{
		"spare uplink":       {netlink.Links{bridge, port("eth0", true, false), port("eth1", true, true)}, ""},
		"isolated bridge":    {netlink.Links{bridge, guest}, ""},
		"no carrier":         {netlink.Links{bridge, guest, port("eth0", true, false)}, "eth0, the uplink"},
		"bridge port down":   {netlink.Links{bridge, guest, port("eth0", false, false)}, "eth0, the uplink"},
		"in a container":     {netlink.Links{bridge, guest, {Name: "eth0", Kind: "veth", Master: "br0"}}, "eth0, the uplink"},
		"stopped container":  {netlink.Links{bridge, {Name: "veth0", Kind: "veth", Master: "br0"}}, ""},
		"VLAN on a bridge":   {netlink.Links{{Kind: "vlan", Parent: "br0", Up: true, Carrier: true}, bridge, guest, port("eth0", true, false)}, "eth0, the uplink of bridge br0"},
		"bridge down":        {netlink.Links{{Name: "br0", Kind: "bridge"}, port("eth0", true, true)}, "bridge br0 is down"},
		"macvtap no carrier": {netlink.Links{{Name: "eth0", Up: true}}, "interface eth0 has no carrier"},
		"idle and down":      {netlink.Links{down, {Kind: "macvtap", Parent: "eth1", Up: true}}, ""},
		"a guest arrives":    {netlink.Links{down, {Kind: "macvtap", Parent: "eth0"}}, ""},
		"down under a guest": {netlink.Links{down, {Kind: "macvtap", Parent: "eth0", Up: true}}, "interface eth0 is down"},
	} {
		if p := LostUplink(tc.links, tc.links[0]); (p == nil) != (tc.want == "") || p != nil && !strings.HasPrefix(p.Text, tc.want) {
			t.Errorf("%s: %v; want %q", name, p, tc.want)
		}
	}
}
