package lab

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// settleTime is how long a change must precede a power cut. The manual allows the loss of a later one.
const settleTime = 3 * time.Second

func (p *site) restart(t *testing.T, g *siteGuest) {
	g.sh(t, "clusvcadm -R vm:$VM")
	g.restarted()
}

func (p *site) relocate(t *testing.T, g *siteGuest) {
	p.detachAll(t, g, diskIsLocal)
	g.sh(t, "clusvcadm -r vm:$VM -m %s", p.peer(g.on).ClusterName())
	g.on = p.peer(g.on)
	g.restarted()
}

func (p *site) migrate(t *testing.T, g *siteGuest) {
	p.detachAll(t, g, diskIsLocal)
	p.migrating.Store(g)
	source := g.on
	g.sh(t, "clusvcadm -M vm:$VM -m %s", p.peer(source).ClusterName())
	g.on, g.qemu = p.peer(source), 0
	awaitNoProcess(t, source, QEMU(g.name))
	p.migrating.Store(nil)
}

func awaitNoProcess(t *testing.T, h *Host, match func(Process) bool) {
	t.Helper()
	eventually(t, siteDeadline, "a process ends on "+h.Name, func() string {
		if left := h.Processes(match); len(left) > 0 {
			return left[0].Name + " runs"
		}
		return ""
	})
}

// ownerOrPeer prefers the guest's host.
func (p *site) ownerOrPeer(t *testing.T, g *siteGuest) *Host {
	h := []*Host{g.on, g.on, p.peer(g.on)}[p.IntN(3)]
	t.Log("on", h.Name)
	return h
}

func (p *site) restartCmand(t *testing.T, g *siteGuest) {
	h := p.ownerOrPeer(t, g)
	p.endUnit(t, h)
	p.startUnit(t, h)
	p.awaitWhole(t)
}

func (p *site) restartLibvirtd(t *testing.T, g *siteGuest) {
	h := p.ownerOrPeer(t, g)
	h.Signal(syscall.SIGTERM, Named("libvirtd"))
	awaitNoProcess(t, h, Named("libvirtd"))
	must(t, h.Start(t.Context(), "libvirtd"))
}

// cutPower expects all guests on the other host. One that has lost a local disk has an alarm until its restart.
func (p *site) cutPower(t *testing.T, g *siteGuest) {
	time.Sleep(settleTime)
	p.awaitOK(t)
	lost, survivor := g.on, p.peer(g.on)
	t.Log("of", lost.Name)
	must(t, lost.PowerOff())
	leftOut := map[*siteGuest]string{}
	for _, g := range p.vms {
		if g.on != lost {
			continue
		}
		g.on, g.bitmapsLost = survivor, g.checkpoint != ""
		g.restarted()
		for _, target := range g.targets(diskIsLocal) {
			leftOut[g] = g.disks[target].image()
		}
		maps.DeleteFunc(g.disks, func(_ string, d *siteDisk) bool { return d.local })
	}
	for _, g := range p.vms {
		p.checkGuest(t, g)
	}
	p.bringUp(t, lost)
	p.server.mount(t, lost)
	p.awaitWhole(t)
	p.lastCut = time.Now()
	for _, g := range p.vms {
		if image, ok := leftOut[g]; ok {
			awaitScript(t, survivor, "clustat --check | grep -v ^CLUSTER.OK; clustat --json | grep -F "+image)
			p.restart(t, g)
		}
	}
}

// takePort brings the guest with the fixed display port to a host whose other guests have got that port.
func (p *site) takePort(t *testing.T, g *siteGuest) {
	others := slices.DeleteFunc(slices.Clone(p.vms), func(other *siteGuest) bool { return other == g })
	for _, other := range others {
		if other.on == g.on {
			p.migrate(t, other)
		}
		if strings.Contains(other.sh(t, "virsh vncdisplay $VM"), ":2") {
			p.restart(t, other)
		}
	}
	p.check(t)
	shell(t, p.peer(g.on), fmt.Sprintf("ss -ltn | grep :%d", g.port))
	[]func(*testing.T, *siteGuest){p.cutPower, p.relocate, p.migrate}[p.IntN(3)](t, g)
}

// during keeps the share in a mode while something is done, and for some seconds.
func (p *site) during(t *testing.T, mode storageMode, do func()) {
	p.share.set(t, mode, p.Hosts...)
	defer p.share.set(t, storageOK, p.Hosts...)
	do()
	time.Sleep(time.Duration(2+p.IntN(6)) * time.Second)
}

func (p *site) fillShare(t *testing.T, g *siteGuest) {
	p.during(t, storageFullAtFlush, func() { awaitScript(t, g.on, "virsh domstate "+g.name+" | grep paused") })
}

func (p *site) slowShare(t *testing.T, g *siteGuest) {
	p.during(t, storageSlow, func() { p.write(t, g, g.targets()...) })
}
