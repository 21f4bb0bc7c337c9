package doctor

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/host/fence"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/host/startguard"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// The article's two hosts, as they are when all is well.
const healthyConf = `<?xml version="1.0"?>
<cluster name="examplecluster" config_version="7">
  <cman expected_votes="1" two_node="1" stale_state="wait"/>
  <totem token="3000"/>
  <clusternodes>
    <clusternode name="host1-cluster" nodeid="1"><fence><method name="1"><device name="bmc1" delay="5"/></method><method name="2"><device name="pdu" plug="1"/></method></fence></clusternode>
    <clusternode name="host2-cluster" nodeid="2"><fence><method name="1"><device name="bmc2"/></method></fence></clusternode>
  </clusternodes>
  <fencedevices>
    <fencedevice name="bmc1" agent="fence_ipmilan" ip="10.0.0.101" username="fence" password="hush-hush"/>
    <fencedevice name="bmc2" agent="fence_ipmilan" ip="10.0.0.102" username="fence" password="hush-hush"/>
    <fencedevice name="pdu" agent="fence_apc" ip="10.0.0.103" username="fence" password="hush-hush"/>
  </fencedevices>
  <rm start_guard="1"><vm name="vm1"/></rm>
</cluster>
`

// Listings 4 and 5 of the article: bond1 is the cluster's network, br0 the machines'.
const healthyLinks = `[
{"ifname":"lo","flags":["LOOPBACK","UP","LOWER_UP"],"mtu":65536,"addr_info":[{"local":"127.0.0.1"}]},
{"ifname":"eth1","flags":["SLAVE","UP","LOWER_UP"],"mtu":1500,"master":"bond1"},
{"ifname":"eth3","flags":["SLAVE","UP","LOWER_UP"],"mtu":1500,"master":"bond1"},
{"ifname":"bond1","flags":["MASTER","UP","LOWER_UP"],"mtu":1500,"linkinfo":{"info_kind":"bond","info_data":{"mode":"active-backup","miimon":100,"arp_interval":0}},"addr_info":[{"local":"192.168.20.11"}]},
{"ifname":"br0","flags":["UP","LOWER_UP"],"mtu":1500,"linkinfo":{"info_kind":"bridge","info_data":{"mcast_snooping":1,"mcast_querier":0}},"addr_info":[{"local":"192.168.10.11"}]}
]`

const healthyVM = `<domain type='kvm'><name>vm1</name><uuid>0b1d4c35-9a42-4000-8000-000000000001</uuid>
<devices><emulator>/usr/bin/qemu</emulator>
<disk type='file' device='disk'><source file='/srv/nfs/vm1.img'/></disk>
<interface type='bridge'><source bridge='br0'/></interface>
<graphics type='vnc'/><channel type='unix'><target name='org.qemu.guest_agent.0'/></channel></devices></domain>`

// fixture is a host of files and answers that a test may spoil.
type fixture struct {
	t       *testing.T
	files   map[string]string
	outputs map[string]string // what a command prints, by its beginning; "!": it fails
	names   map[string]string // addresses
	conf    string
	host    Host

	problems readiness.Problems // of vm:vm1
}

func healthy(t *testing.T) *fixture {
	f := &fixture{t: t, conf: healthyConf,
		names: map[string]string{"host1-cluster": "192.168.20.11", "host2-cluster": "192.168.20.12"},
		files: map[string]string{
			"/etc/hosts":           "192.168.20.11 host1-cluster\n192.168.20.12 host2-cluster\n192.168.20.10 nfs\n192.168.30.11 alt1\n192.168.30.12 alt2\n",
			"/etc/fstab":           "nfs:/srv /srv/nfs nfs hard\n",
			startguard.HookFile:    "#!/bin/sh",
			"/etc/cluster/authkey": "k", "/dev/watchdog": "", "/dev/kvm": "", "/usr/bin/qemu": "", "/srv/nfs/vm1.img": "",
			"/etc/systemd/logind.conf": "[Login]\n#HandlePowerKey=poweroff\nHandlePowerKey=ignore\n",
			"/run/systemd/system/x":    "", "/etc/systemd/system/multi-user.target.wants/cmand.service": "",
			"/etc/rc3.d/S01corosync": "", "/etc/systemd/system/corosync.service": "", // masked
			"/var/lib/cmand/definitions/vm1.xml": healthyVM,
			"/proc/self/mountinfo":               "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n23 22 0:5 / /srv/nfs rw shared:1 - nfs4 nfs:/srv rw\n",
		},
		outputs: map[string]string{
			"ip -json": healthyLinks, "ping": "", "corosync -v": "Corosync Cluster Engine, version '3.1.7'\n", "nft": `{"nftables":[]}`,
			"virsh -c qemu:///system version": "Using API: QEMU 9.0.0\nRunning hypervisor: QEMU 7.2.11\nRunning against daemon: 9.0.0\n",
			"journalctl":                      "usb 1-1: new device\n",
		},
	}
	f.host = Host{
		File: "/etc/cluster/cluster.conf", RunDir: "/run/cluster", StateDir: "/var/lib/cmand", KeyFile: "/etc/cluster/authkey", Home: "/root", Release: "1.0",
		Run: f.run,
		Lookup: func(_ context.Context, name string) ([]netip.Addr, error) {
			if a, err := netip.ParseAddr(f.names[name]); err == nil {
				return []netip.Addr{a}, nil
			}
			return nil, errors.New("no such host")
		},
		Reverse:   func(context.Context, string) ([]string, error) { return nil, nil },
		LinkLogin: func(context.Context, string, string) error { return nil },
		Login:     func(context.Context, string) error { return nil },
		Definition: func(svc conf.Service) (string, error) {
			return f.files["/var/lib/cmand/definitions/"+svc.Name+".xml"], nil
		},
		Readiness: func(context.Context, readiness.Request) readiness.Report {
			return readiness.Report{HostUUID: "u1", Problems: map[string]readiness.Problems{"vm:vm1": f.problems},
				Uses: map[string][]readiness.Target{"vm:vm1": {{Need: cluster.Need{Kind: cluster.NeedMount, Name: "/srv/nfs"}}}}}
		},
		LockManager: func(string) (string, error) { return "lockd", nil },
		Metadata: func(string) (*fence.Metadata, error) {
			m := &fence.Metadata{Default: "reboot", Actions: []fence.Action{{Name: "on"}, {Name: "off"}, {Name: "reboot"}, {Name: "status"}}}
			for _, name := range []string{"action", "ip", "username", "password", "delay", "plug"} {
				m.Parameters = append(m.Parameters, fence.Parameter{Name: name})
			}
			return m, nil
		},
		Space: func(string) (Space, error) { return Space{10 << 30, 20 << 30, 1e6, 9e5}, nil },
	}
	return f
}

func (f *fixture) run(_ context.Context, argv ...string) (string, error) {
	line, best := strings.Join(argv, " "), ""
	for begin := range f.outputs {
		if strings.HasPrefix(line, begin) && len(begin) > len(best) {
			best = begin
		}
	}
	switch output := f.outputs[best]; {
	case best == "":
		return "", exec.ErrNotFound
	case strings.HasPrefix(output, "!"):
		return "", fmt.Errorf("%s: exit status 1: %s", argv[0], output[1:])
	default:
		return output, nil
	}
}

// write makes the host's files, and reads its configuration.
func (f *fixture) write() Host {
	f.t.Helper()
	f.host.Root = f.t.TempDir()
	f.files[f.host.File] = f.conf
	for name, text := range f.files {
		path := filepath.Join(f.host.Root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			f.t.Fatal(err)
		}
		mode := os.FileMode(0o600)
		if name == startguard.HookFile {
			mode = 0o755
		}
		if err := os.WriteFile(path, []byte(text), mode); err != nil {
			f.t.Fatal(err)
		}
	}
	doc, err := conf.Parse("cluster.conf", []byte(f.conf))
	if err != nil {
		f.t.Fatal(err)
	}
	f.host.Conf, _ = doc.Config()
	f.host.Node = &f.host.Conf.Nodes[0]
	return f.host
}
