package lab

import (
	"fmt"
	"os"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// leave shuts a host's cmand down.
func (p *toolPair) leave(t *testing.T, h *Host) {
	t.Helper()
	shutDown(t, h)
	awaitScript(t, h, "! pgrep -x cmand")
	awaitMatch(t, p.Hosts[0], `(?s)Status: Quorate.*`+h.Name+`\S* +\d+ Offline`, "clustat")
}

// shareMounts makes an unmount reach the namespaces of guests, as under systemd.
func shareMounts(t *testing.T, hosts []*Host) {
	for _, h := range hosts {
		run(t, h, "mount", "--make-rshared", "/")
	}
}

// TestRestoredLUN restores the LUNs of a service and of a VM as new devices while a node is away.
func TestRestoredLUN(t *testing.T) {
	prereq.Long(t)
	hosts := newToolPair(t, 2)
	luns := map[string]*scratchLUN{"app": newScratchLUN(t, hosts, "lost-app", hosts.luns["spare"]), "vm:web": newScratchLUN(t, hosts, "lost-web", hosts.luns["web"])}
	shell(t, hosts.host1, defineOn("web", lunPath("lost-web")))
	shareMounts(t, hosts.Hosts)
	p := servicePairOn(t, hosts, "lost-app", "", "")
	shell(t, p.host1, "clusvcadm -e vm:web && clusvcadm --sync vm:web && clusvcadm -d vm:web && clusvcadm --dry-run -r app && clusvcadm -d app")
	p.leave(t, p.host2)
	for _, c := range []struct{ service, path, lun string }{{"app", friendlyName, "restored-app"}, {"vm:web", lunPath("lost-web"), "restored-web"}} {
		newScratchLUN(t, hosts, c.lun, &Volume{file: luns[c.service].file})
		for _, h := range p.Hosts {
			run(t, h, "cp", "-a", "--remove-destination", lunPath(c.lun), c.path)
		}
		wantFailure(t, p.host1, "clusvcadm -e "+c.service) // the recorded device is present under another name
		run(t, p.host1, "clusvcadm", "-d", c.service)
		luns[c.service].remove(t)
		run(t, p.host1, "sh", "-c", "clusvcadm --dry-run -e $0 && clusvcadm -e $0", c.service)
		wantOutput(t, p.host1, "clustat --history "+c.service, "replace-disk", c.lun)
	}
	p.bringUp(t, p.host2)
	p.awaitWhole(t)
	shell(t, p.host1, "clusvcadm -r app && clusvcadm -M vm:web -m "+p.host2.ClusterName()+" && clusvcadm -d app && clusvcadm -d vm:web")
}

// TestShrunkLUN shrinks the LUNs of a disabled service and a disabled VM, and enables them at once.
func TestShrunkLUN(t *testing.T) {
	prereq.Long(t)
	for _, nodes := range []int{2, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) { testShrunkLUN(t, nodes) })
	}
}

func testShrunkLUN(t *testing.T, nodes int) {
	hosts := newToolPair(t, nodes)
	if hosts.outside != nil {
		hosts.Hosts = append(hosts.Hosts, hosts.outside)
	}
	shareMounts(t, hosts.Hosts)
	p := servicePairOn(t, hosts, "spare", "", "")
	resize := func(t *testing.T, mib int64, rescan ...*Host) {
		for _, lun := range []string{"web", "spare"} {
			must(t, os.Truncate(p.luns[lun].file, mib<<20))
			for _, h := range rescan {
				run(t, h, "losetup", "-c", lunPath(lun))
			}
		}
	}
	runBoth := func(t *testing.T, h *Host) {
		t.Helper()
		shell(t, h, "clusvcadm -e app && clusvcadm --dry-run -e vm:web && clusvcadm -e vm:web && clusvcadm --sync vm:web")
		p.awaitApp(t, h)
		awaitProgress(t, p.luns["web"].file)
		try(t, h, "clusvcadm", "--dry-run", "-r", "app") // the node reports its size
		shell(t, h, "clusvcadm -d app && clusvcadm -d vm:web")
	}
	run(t, p.host1, "clusvcadm", "-d", "app")
	resize(t, 32, p.Hosts...)
	runBoth(t, p.host1)
	p.step(t, "at once", func(t *testing.T) {
		resize(t, 30, p.Hosts...)
		runBoth(t, p.host1)
	})
	p.step(t, "while cmand is down", func(t *testing.T) {
		p.endUnit(t, p.host1)
		resize(t, 28, p.Hosts...)
		p.startUnit(t, p.host1)
		p.awaitWhole(t)
		awaitService(t, vmDeadline, "vm:web", "disabled", p.host1)
		runBoth(t, p.host1)
	})
	p.step(t, "only another node was rescanned", func(t *testing.T) {
		resize(t, 26, p.host1)
		runBoth(t, p.host2)
		wantSize(t, p.host2, "web", 26<<20)
	})
	p.step(t, "the last owner is away", func(t *testing.T) {
		p.leave(t, p.host2)
		resize(t, 24, p.host1)
		runBoth(t, p.host1)
		wantOutput(t, p.host1, "clustat --history app", "has shrunk to 25165824 bytes")
	})
	p.step(t, "a node has the previous release", func(t *testing.T) {
		p.install(t, p.host2, previousCmand(t))
		resize(t, 22, p.Hosts...)
		p.bringUp(t, p.host2)
		p.awaitWhole(t)
		awaitScript(t, p.host1, `cmand doctor | grep "of the VM's 25165824 bytes"`)
		shell(t, p.host1, "clusvcadm -e vm:web")
		awaitProgress(t, p.luns["web"].file)
	})
}
