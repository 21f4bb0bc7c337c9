package readiness

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/netlink"
)

// Network returns a network whose name is its <forward> mode.
func (*fakeLibvirt) Network(_ context.Context, name string) (Object, error) {
	forward := map[string]string{"nat": "<forward mode='nat'/>", "default": "<forward/>", "route": "<forward mode='route'/>"}[name]
	return Object{Active: true, Autostart: true, XML: "<network>" + forward + "<bridge name='virbr0'/></network>"}, nil
}

var hostLinks = netlink.Links{
	{Name: "br0", Kind: "bridge", Up: true}, {Name: "eno1", Master: "br0", Up: true, Carrier: true},
	{Name: "stp", Kind: "bridge", Up: true, ForwardDelay: 15 * time.Second}, {Name: "virbr0", Kind: "bridge", Up: true, ForwardDelay: 2 * time.Second},
	{Name: "ovs", Kind: "openvswitch", Up: true}, {Name: "netdev", Kind: "tun", Up: true, Carrier: true},
	{Name: "vnet0", Kind: "tun", Master: "br0"}, {Name: "vnet1", Kind: "tun"}, {Name: "macvtap0", Kind: "macvtap", Parent: "eno1"},
}

func TestGuestInterfaces(t *testing.T) {
	nic := func(kind, source, target, more string) string {
		return device("<interface type='%s'><source %s/><target dev='%s'/>%s</interface>", kind, source, target, more)
	}
	for name, c := range map[string]struct{ body, want string }{
		"attached":                 {nic("bridge", "bridge='br0'", "vnet0", ""), "[]"},
		"left its bridge":          {nic("bridge", "bridge='br0'", "vnet1", ""), "[{failing uplinks vnet1 has left bridge br0, so the guest cannot reach the network ip link set vnet1 master br0}]"},
		"left a libvirt network":   {nic("network", "network='isolated' bridge='virbr0'", "vnet1", ""), "[{failing uplinks vnet1 has left bridge virbr0"},
		"the bridge is deleted":    {nic("bridge", "bridge='gone'", "vnet1", ""), "[{warning bridges bridge gone does not exist"},
		"moved on purpose":         {nic("bridge", "bridge='virbr0'", "vnet0", ""), "[]"},
		"unplugged on purpose":     {nic("bridge", "bridge='br0'", "vnet1", "<link state='down'/>"), "[]"},
		"Open vSwitch":             {nic("bridge", "bridge='ovs'", "vnet1", ""), "[]"},
		"its user-space datapath":  {nic("bridge", "bridge='netdev'", "vnet1", "<virtualport type='openvswitch'/>"), "[]"},
		"a routed tap":             {nic("ethernet", "", "vnet1", ""), "[]"},
		"QEMU has closed the tap":  {nic("bridge", "bridge='br0'", "vnet9", ""), "[]"},
		"macvtap":                  {nic("direct", "dev='eno1'", "macvtap0", ""), "[]"},
		"its parent was recreated": {nic("direct", "dev='eno1'", "macvtap1", ""), "[{failing uplinks macvtap1 has been deleted"},
		"STP":                      {nic("bridge", "bridge='stp'", "vnet0", ""), "[{warning bridges bridge stp uses STP, so a guest is unreachable for up to 30 s"},
		"NAT":                      {nic("network", "network='nat'", "vnet0", ""), `[{unchecked bridges network "nat" uses NAT`},
		"NAT by default":           {nic("network", "network='default'", "vnet0", ""), `[{unchecked bridges network "default" uses NAT`},
		"a routed libvirt network": {nic("network", "network='route'", "vnet0", ""), "[]"},
	} {
		node, req := fakeNode(hostFiles(t), &fakeLibvirt{live: "<domain><name>0</name>" + c.body + "</domain>"}, c.body)
		node.Links = func() (netlink.Links, error) { return hostLinks, nil }
		report := Check(t.Context(), node, req)
		got := fmt.Sprint(report.Problems["vm:0"])
		if !strings.HasPrefix(got, c.want) || name == "the bridge is deleted" && !strings.Contains(got, "{failing uplinks vnet1 has left bridge gone") {
			t.Errorf("%s: %s; want %s", name, got, c.want)
		}
		if got := fmt.Sprint(report.Wired, report.Portless); got != "[br0 eno1] [stp virbr0]" {
			t.Fatalf("wired and portless are %s", got)
		}
		if req.Pinned = []string{"vm:0"}; name == "STP" || name == "NAT" {
			if got := Check(t.Context(), node, req).Problems["vm:0"]; len(got) > 0 {
				t.Errorf("%s, for a VM that never moves: %v", name, got)
			}
		}
	}
}

func TestHookMayAddThePort(t *testing.T) {
	for script, want := range map[string]int{
		"ip link set eno1.5 master stp":                          0,
		"[ $# = 4 ] && $IP link set dev eno1.5 \\\n\tmaster stp": 0,
		`run(["ip", "link", "set", port, "master", bridge])`:     0,
		"/sbin/brctl addif stp eno1.5":                           0,
		"#!/bin/sh\n/sbin/ifup eno1.5":                           0,
		"ifup eno1.5":                                            0,
		"sudo nmcli c up port":                                   0,
		"drbdadm primary $1":                                     2,
		"# see https://example.com/hooks/blob/master/qemu\ntrue": 2,
		"true # ip link set eno1.5 master stp":                   2,
		"set -e; curl https://example.com/master/ifup.sh":        2,
		"echo the master is up":                                  2,
	} {
		root := hostFiles(t)
		writeFiles(t, root, map[string]string{"/etc/libvirt/hooks/qemu": script})
		node, req := fakeNode(root, &fakeLibvirt{}, "")
		node.Links = func() (netlink.Links, error) { return hostLinks, nil }
		if got := Check(t.Context(), node, req).Portless; len(got) != want {
			t.Errorf("with the hook %q, the portless links are %v; want %d", script, got, want)
		}
	}
}

// The guest's tap is created after the check has read the links.
func TestGuestStartsDuringTheCheck(t *testing.T) {
	body := device("<interface type='direct'><source dev='eno1'/><target dev='macvtap0'/></interface>")
	node, req := fakeNode(hostFiles(t), &fakeLibvirt{live: "<domain>" + body + "</domain>"}, body)
	links := hostLinks[:2]
	node.Links = func() (now netlink.Links, _ error) {
		now, links = links, hostLinks
		return now, nil
	}
	if got := Check(t.Context(), node, req).Problems["vm:0"]; len(got) > 0 {
		t.Errorf("the problems are %v; want none", got)
	}
}

func TestMissingCDImage(t *testing.T) {
	const mountTable = "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n2 1 0:50 / /isos rw - nfs4 nas:/isos rw\n3 1 0:51 / /auto rw - autofs systemd-1 rw\n"
	root := hostFiles(t)
	writeFiles(t, root, map[string]string{"/proc/self/mountinfo": mountTable, "/etc/fstab": "nas:/late /late nfs defaults\n", "/isos/other": "", "/disk": ""})
	if err := os.Symlink("/late/isos", root+"/link"); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		image, policy, recorded string
		live                    bool
		want                    cluster.NeedKind
	}{
		"deleted on a share":        {image: "/isos/a", recorded: "/isos", want: cluster.NeedMedium},
		"only on another node":      {image: "/root/a", want: cluster.NeedMedium},
		"late, and in fstab":        {image: "/late/a", want: cluster.NeedCD},
		"late, behind a link":       {image: "/link/a", want: cluster.NeedCD},
		"late, and in the record":   {image: "/script/a", recorded: "/script", want: cluster.NeedCD},
		"late, behind an automount": {image: "/auto/a", want: cluster.NeedCD},
		"required":                  {image: "/isos/a", policy: "requisite", want: cluster.NeedCD},
		"optional":                  {image: "/isos/a", policy: "optional"},
		"in a migration":            {image: "/isos/a", live: true, want: cluster.NeedCD},
	} {
		body := device("<disk><source file='/disk'/><readonly/></disk><disk device='cdrom'><source file='%s' startupPolicy='%s'/><target dev='sda'/></disk>", c.image, c.policy)
		node, req := fakeNode(root, &fakeLibvirt{}, body)
		node.ImageStorage = func(conf.Service) vmrecord.StorageMap {
			return vmrecord.StorageMap{"medium:" + c.image: {Kind: vmrecord.SharedStorage, Mount: c.recorded}}
		}
		if c.live {
			req.Live, _ = node.Definition(req.VMs[0])
		}
		got := Check(t.Context(), node, req).Problems["vm:0"]
		if c.want == "" && len(got) > 0 || c.want != "" && (len(got) != 1 || got[0].Need.Kind != c.want) {
			t.Errorf("%s: %v; want a need of the kind %q", name, got, c.want)
		} else if c.want == cluster.NeedMedium && !strings.HasPrefix(got[0].Command, "virsh change-media 0 sda --eject") {
			t.Errorf("%s: the remedy is %q", name, got[0].Command)
		}
	}
}

func TestTransientDiskCannotMigrate(t *testing.T) {
	body := device("<disk type='file'><source file='/sys'/><target dev='vdb'/><transient/></disk>")
	if got := check(t, hostFiles(t), &fakeLibvirt{}, body)["vm:0"].Summary(cluster.MigrationBlocker); !strings.Contains(got, "vdb is transient") {
		t.Errorf("the migration is blocked by %q", got)
	}
}

func TestVirtiofs(t *testing.T) {
	root, body := hostFiles(t), device("<filesystem><driver type='virtiofs'/><source dir='/sys'/></filesystem>")
	if got := check(t, root, &fakeLibvirt{}, body)["vm:0"].Summary(cluster.MigrationBlocker); !strings.Contains(got, "virtiofs") {
		t.Errorf("with an old virtiofsd: %q", got)
	}
	writeFiles(t, root, map[string]string{"/usr/share/qemu/vhost-user/50-virtiofsd.json": `{"type": "fs", "features": ["migrate-precopy"]}`})
	if got := check(t, root, &fakeLibvirt{}, body)["vm:0"]; len(got) > 0 {
		t.Errorf("with one that migrates: %v", got)
	}
}

func TestHotpluggedCard(t *testing.T) {
	cards := func(addresses ...string) (body string) {
		for _, a := range addresses {
			body += "<interface type='user'><mac address='" + a + "'/></interface>"
		}
		return device("%s", body)
	}
	for _, c := range []struct{ defined, live, want []string }{
		{[]string{"52:54:00:00:00:0A"}, []string{"52:54:00:00:00:0a"}, nil},
		{[]string{"a"}, []string{"a", "b"}, []string{"b"}},
		{[]string{"a", "b"}, []string{"a"}, nil},
		{[]string{""}, []string{"a"}, nil},
		{[]string{""}, []string{"a", "b"}, []string{"b"}},
	} {
		node, req := fakeNode(hostFiles(t), &fakeLibvirt{live: "<domain><name>0</name>" + cards(c.live...) + "</domain>"}, cards(c.defined...))
		var got []string
		for _, p := range Check(t.Context(), node, req).Problems["vm:0"] {
			if p.Cause != causeHotpluggedCard.kind || p.Severity != cluster.Caution {
				t.Errorf("%v: unexpected %+v", c, p)
			}
			got = append(got, p.Need.Name)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("defined %q, running %q: hot-plugged %q; want %q", c.defined, c.live, got, c.want)
		}
	}
}
