package lab

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/admin/setup"
	"fangnetz/internal/testing/prereq"
)

// storagePair is a pair of QEMU hosts with the file of ccs --setup, whose kernels reach the storage through the switch.
// Its guest runs on host2.
type storagePair struct {
	*sanRig
	source   vmSource
	counters func() (boot, writes int)
}

// vmSource is the attribute of <vm> that says where its definition is.
type vmSource string

const (
	inFile    vmSource = `xmlfile="/root/vm1.xml"`
	inLibvirt vmSource = ""
)

// start starts the cluster while the storage is missing, as after a power failure. `repair` provides the storage.
func (p storagePair) start(t *testing.T, witness, disk, prepare string, repair func()) {
	nodes := setupNodes(p.Hosts[:2])
	config := strings.Replace(string(setup.Recommended("lab", nodes, witness)), "/>\n</cluster>", `><failoverdomains><failoverdomain name="second" ordered="1">
		<failoverdomainnode name="`+nodes[1].Name+`"/></failoverdomain></failoverdomains><vm name="vm1" `+string(p.source)+` domain="second"/></rm></cluster>`, 1)
	for _, h := range p.Hosts {
		p.check(t, h.WriteFile("/etc/cluster/cluster.conf", config, 0o640))
		p.check(t, h.WriteFile("/root/vm1.xml", smallWriterVM(disk), 0o644))
		p.check(t, h.PowerOn(t.Context()))
	}
	for _, h := range p.Hosts[:2] {
		p.check(t, h.AwaitSSH(t.Context()))
		// As with systemd, a later mount must reach the mount namespace of a running QEMU.
		p.sh(t, h, "mount --make-rshared /; modprobe softdog; "+prepare+"; /etc/rc.boot libvirtd")
	}
	if p.source == inLibvirt {
		p.await(t, p.host2, "virsh define /root/vm1.xml")
	}
	for _, h := range p.Hosts[:2] {
		p.sh(t, h, "/etc/rc.boot cmand")
	}
	p.until(t, "the cluster has formed", func() bool { return strings.Contains(p.log(p.host2, "cmand.log"), "Quorum formed") })
	repair()
	p.awaitWrites(t)
	for _, h := range p.Hosts[:2] {
		p.await(t, h, `clustat --json | grep '"voting": true'`)
	}
}

func (p storagePair) awaitWrites(t *testing.T) {
	t.Helper()
	_, before := p.counters()
	p.until(t, "the guest writes", func() bool { _, n := p.counters(); return n > before+10 })
}

// rebootSwitch returns the port of the guest's host last. `late` runs at the end of the outage.
func (p storagePair) rebootSwitch(t *testing.T, late func()) {
	first, last, began := p.host1, p.host2, time.Now()
	if strings.Contains(p.sh(t, first, "clustat -s vm:vm1"), first.Name) {
		first, last = last, first
	}
	p.setLinks(t, (*Host).Cut, first, last)
	p.sleep(switchOutage)
	late()
	p.setLinks(t, (*Host).Mend, first)
	p.sleep(portSkew)
	p.setLinks(t, (*Host).Mend, last)
	repaired := time.Now()
	p.awaitWrites(t)
	t.Logf("the guest wrote again %v after the repair, on the hosts' clocks", time.Since(repaired)/time.Duration(p.clock.slowdown))
	p.await(t, first, "clustat -s vm:vm1 | grep '"+last.Name+".*started'")
	if boot, _ := p.counters(); boot != 1 {
		t.Errorf("the guest is in boot %d", boot)
	}
	(&story{Lab: p.Lab}).notFenced(t, began)
}

func (r *sanRig) setLinks(t *testing.T, set func(*Host, context.Context, Link) error, hosts ...*Host) {
	for _, h := range hosts {
		allSucceed(t, set(h, t.Context(), Public), set(h, t.Context(), Cluster))
	}
}

// sleep waits on the hosts' clocks.
func (r *sanRig) sleep(d time.Duration) { time.Sleep(d * time.Duration(r.clock.slowdown)) }

const pausingDriver = `<driver name='qemu' type='raw' cache='none' error_policy='stop'/>`

// TestStorageSwitchNFS has a third host as the NAS. It drops the clients' locks, as a server may after their lease.
// The hosts and the guest have their default settings.
func TestStorageSwitchNFS(t *testing.T) {
	prereq.Long(t)
	p, nas := newNFSPair(t, inFile)
	p.rebootSwitch(t, func() {
		p.sh(t, nas, "for client in /proc/fs/nfsd/clients/*/ctl; do [ ! -e $client ] || echo expire >$client; done")
	})
}

// newNFSPair starts a pair that has its guest and its witness in /srv/images, and returns it with the server of that share.
func newNFSPair(t *testing.T, source vmSource) (storagePair, *Host) {
	r := newSlowedSANRig(t, 3, 2)
	nas := r.Hosts[2]
	p := storagePair{r, source, func() (int, int) {
		all := append([]nfsWrite{{}}, r.nfsWritesOn(nas)...)
		return all[len(all)-1].boot, all[len(all)-1].count
	}}
	r.check(t, nas.WriteFile("/root/vm1.img", string(writerImage(t)), 0o644))
	_, fstab := nfsGuide(t)
	prepare := fmt.Sprintf("modprobe nfsv4; mkdir -p /srv/images; echo %s:/ /srv/images nfs %s >/etc/fstab", nas.Address(Public), strings.Fields(fstab)[3])
	p.start(t, "/srv/images/witness", `<disk type="file"><driver name="qemu" type="raw"/><source file="/srv/images/vm1.img"/>`, prepare, func() {
		r.await(t, r.host1, "clustat --json | grep '/srv/images is not mounted'")
		r.sh(t, nas, fmt.Sprintf(nfsServer, "rw,sync,no_root_squash", 90))
		r.sh(t, nas, "mkdir /nas; mount -t nfs -o vers=4.2 127.0.0.1:/ /nas; truncate -s 1M /nas/witness; echo y | mkqdisk -l pair -c /nas/witness; umount /nas")
	})
	return p, nas
}

// TestStorageSwitchISCSI keeps the default replacement_timeout of 120 s, so the guest pauses.
func TestStorageSwitchISCSI(t *testing.T) {
	prereq.Long(t)
	newISCSIPair(t, inFile).rebootSwitch(t, func() {})
}

// iscsiGuestLUN is the file behind /dev/lun1, which is the disk of the guest.
var iscsiGuestLUN = filepath.Join(rackDir, "storage/lv_vm1")

// newISCSIPair starts a pair that has its guest and its witness on iSCSI LUNs.
func newISCSIPair(t *testing.T, source vmSource) storagePair {
	r := newSlowedSANRig(t, 2, 2)
	lun, err := os.OpenFile(iscsiGuestLUN, os.O_RDWR, 0)
	r.check(t, err)
	t.Cleanup(func() { lun.Close() })
	_, err = lun.Write(writerImage(t))
	r.check(t, err)
	p := storagePair{r, source, func() (int, int) {
		var counters [8]byte
		_, _ = lun.ReadAt(counters[:], 544) // the counters then stay 0
		return int(binary.LittleEndian.Uint32(counters[:])), int(binary.LittleEndian.Uint32(counters[4:]))
	}}
	// The loop stands for udev. The route hides the target.
	prepare := `modprobe crc32c_generic; modprobe iscsi_tcp; echo InitiatorName=iqn.2010-02.com.example:kernel-$(hostname) >/etc/iscsi/initiatorname.iscsi
		iscsid </dev/null >/dev/null 2>&1; iscsiadm -m discovery -t sendtargets -p ` + storageAddress + `; iscsiadm -m node -o update -n node.startup -v automatic
		(for n in 1 2; do until ls /sys/class/iscsi_session/*/device/target*/*:$n/block/*/dev; do sleep 2; done
			ln -s $(ls /sys/class/iscsi_session/*/device/target*/*:$n/block) /dev/lun$n; done) </dev/null >/dev/null 2>&1 &
		ip rule add to ` + storageAddress + ` ipproto tcp dport 3260 unreachable`
	p.start(t, "/dev/lun2", `<disk type="block">`+pausingDriver+`<source dev="/dev/lun1"/>`, prepare, func() {
		for _, h := range r.Hosts {
			r.sh(t, h, "ip rule del to "+storageAddress+" ipproto tcp dport 3260 unreachable")
		}
		r.await(t, r.host1, "[ -e /dev/lun2 ]")
		r.sh(t, r.host1, "echo y | mkqdisk -l pair -c /dev/lun2")
	})
	return p
}

// TestStorageSwitchDLM reboots the switch of three nodes with GFS2. DLM cannot merge, so one node keeps its service.
func TestStorageSwitchDLM(t *testing.T) {
	prereq.Long(t)
	r := newSANRig(t, 3)
	r.form(t, r.QEMUClusterConf(`<rm outage_timeout="180"><service name="host1" autostart="0"/><service name="host2" autostart="0"/><service name="host3" autostart="0"/></rm>`), "cmand")
	for _, h := range r.Hosts {
		r.sh(t, h, "clusvcadm -e "+h.Name)
	}
	r.setLinks(t, (*Host).Cut, r.Hosts...)
	r.sleep(30 * time.Second)
	r.setLinks(t, (*Host).Mend, r.host1, r.host2)
	r.sleep(portSkew)
	r.setLinks(t, (*Host).Mend, r.Hosts[2])
	kept := slices.Clone(r.Hosts)
	for len(kept) > 1 {
		off := func(h *Host) bool { return !h.On() }
		r.until(t, "a node is fenced", func() bool { return slices.ContainsFunc(kept, off) })
		fenced := kept[slices.IndexFunc(kept, off)]
		kept = slices.DeleteFunc(kept, off)
		r.sleep(5 * time.Second) // the agent checks the power
		r.check(t, fenced.PowerOn(t.Context()))
	}
	h := kept[0]
	r.sh(t, h, "echo >/gfs/after; sync /gfs/after; clustat -s "+h.Name+" | grep '"+h.Name+"-.*started'")
	if log := r.log(h, "cmand.log"); strings.Contains(log, "destroy service:"+h.Name) || strings.Count(log, "Quorum Dissolved") != 1 {
		t.Errorf("%s has stopped its service, or has lost quorum again", h.Name)
	}
}
