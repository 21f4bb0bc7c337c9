package lab

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// holdHook is a libvirt hook that holds an incoming migration while /run/hold exists. cmand has then finished
// its first checks, and the guest still runs on the source.
const holdHook = `#!/bin/busybox sh
[ "$2" = prepare -a -e /run/hold ] || exit 0
touch /run/held
while [ -e /run/hold ]; do sleep 0.2; done
rm /run/held
`

// lateStatus stands in for drbdsetup. While /run/status exists, it repeats that file until libvirt has paused
// the guest for the switchover. A fault therefore appears at the last possible moment.
const lateStatus = `#!/bin/busybox sh
if [ "$1" = events2 -a -e /run/status ] && ! grep -q perform3_done /run/libvirt/qemu/vm1.xml; then exec cat /run/status; fi
exec /usr/sbin/drbdsetup "$@"
`

// These commands drop and pass DRBD's packets. Neither end is told.
const (
	cutReplication    = "ip rule add ipproto tcp dport 7788 blackhole; ip rule add ipproto tcp sport 7788 blackhole"
	repairReplication = "while ip rule del blackhole 2>/dev/null; do :; done"
)

// dropConnection makes the resource StandAlone. drbdadm fails if it already is.
const dropConnection = "drbdadm disconnect --force vm1 || drbdadm cstate vm1 | grep StandAlone; "

var migrationEntry = regexp.MustCompile(`msg=history what="migrate vm:vm1 .*\n`)

// drbdRig is the cluster of the DRBD guide, with the writer on host1.
type drbdRig struct {
	*sanRig
	qemu string // process ID of the guest's QEMU on host1
}

func newDRBDRig(t *testing.T) *drbdRig {
	r := &drbdRig{sanRig: newSANRig(t, 2)}
	resource, up, first, promote := r.drbdGuide(t)
	for _, h := range r.Hosts {
		r.check(t, h.WriteFile("/etc/cluster/cluster.conf", r.QEMUClusterConf(
			`<rm><vm name="vm1" xmlfile="/root/vm1.xml" autostart="0"><action name="stop" timeout="2"/></vm></rm>`), 0o640))
		r.check(t, h.WriteFile("/root/vm1.xml", fmt.Sprintf(drbdWriter, "vm1", "/dev/drbd0"), 0o644))
		r.check(t, h.WriteFile("/root/vm1.img", drbdWriterImage, 0o644))
		r.check(t, h.WriteFile("/root/hook", holdHook, 0o755))
		r.check(t, h.WriteFile("/root/drbdsetup", lateStatus, 0o755))
		r.check(t, h.WriteFile("/etc/drbd.d/vm1.res", resource, 0o644))
		r.check(t, h.PowerOn(t.Context()))
	}
	for _, h := range r.Hosts {
		r.check(t, h.AwaitSSH(t.Context()))
		r.sh(t, h, "install -D /root/hook /etc/libvirt/hooks/qemu; install -D /root/drbdsetup /usr/local/sbin/drbdsetup\n"+
			privateDisk+up+"/etc/rc.boot libvirtd cmand >/dev/null 2>&1 &")
	}
	r.sh(t, r.host1, first+promote+"dd if=/root/vm1.img of=/dev/drbd0 oflag=direct")
	r.sh(t, r.host2, promote)
	r.await(t, r.host1, "clustat -s vm:vm1 | grep disabled")
	r.sh(t, r.host1, "clusvcadm -e vm:vm1 -m "+r.host1.ClusterName())
	r.qemu = r.sh(t, r.host1, "cat /run/libvirt/qemu/vm1.pid")
	return r
}

func (r *drbdRig) onBoth(t *testing.T, script string) {
	t.Helper()
	r.sh(t, r.host1, script)
	r.sh(t, r.host2, script)
}

// count returns the guest's last write on the replica of h.
func (r *drbdRig) count(t *testing.T, h *Host) (n int) {
	t.Helper()
	_, err := fmt.Sscan(r.sh(t, h, "dd if=/dev/drbd0 iflag=direct skip=1 count=1 status=none | od -An -tu4 -j36 -N4"), &n)
	r.check(t, err)
	return n
}

// migrateWith migrates the VM to host2, calls fault after cmand's first checks, and returns clusvcadm's output
// with the request's entry in the history.
func (r *drbdRig) migrateWith(t *testing.T, fault func()) string {
	t.Helper()
	r.await(t, r.host1, "clusvcadm --dry-run -M vm:vm1 -m "+r.host2.ClusterName())
	r.sh(t, r.host2, "touch /run/hold")
	before := len(r.log(r.host1, "cmand.log"))
	r.sh(t, r.host1, "rm -f /run/result; set +ex; (clusvcadm -M vm:vm1 -m "+r.host2.ClusterName()+"; echo exit $?) >/run/result 2>&1 &")
	r.await(t, r.host2, "test -e /run/held")
	fault()
	if r.host2.On() {
		r.host2.Run(t.Context(), "rm", "/run/hold") // host2 may be fenced meanwhile
	}
	r.await(t, r.host1, "grep ^exit /run/result")
	entry := ""
	r.until(t, "the request is in the history", func() bool {
		entry = migrationEntry.FindString(r.log(r.host1, "cmand.log")[before:])
		return entry != ""
	})
	out := r.sh(t, r.host1, "rm -f /run/status; cat /run/result") + entry
	t.Log(out)
	return out
}

// wantStayed checks that the migration failed for the given reason, and that the same guest writes on host1.
func (r *drbdRig) wantStayed(t *testing.T, out, reason string) {
	t.Helper()
	if strings.Contains(out, "exit 0") || !strings.Contains(out, "DRBD device /dev/drbd0 (resource vm1) "+reason) {
		t.Fatalf("want a failure with %q, got:\n%s", reason, out)
	}
	before := r.count(t, r.host1)
	r.until(t, "the guest writes on host1", func() bool { return r.count(t, r.host1) > before+1 })
	r.await(t, r.host1, "clustat -s vm:vm1 | grep 'host1.*started'")
	if qemu := r.sh(t, r.host1, "cat /run/libvirt/qemu/vm1.pid"); qemu != r.qemu {
		t.Fatalf("the guest was restarted: its QEMU is %s, and was %s", qemu, r.qemu)
	}
}

// resynchronize discards the replica of host2, as the guide describes for a split brain.
func (r *drbdRig) resynchronize(t *testing.T) {
	t.Helper()
	r.onBoth(t, dropConnection+repairReplication)
	r.sh(t, r.host2, "drbdadm secondary vm1; drbdadm connect --discard-my-data vm1")
	r.sh(t, r.host1, "drbdadm connect vm1")
	r.await(t, r.host2, "drbdadm dstate vm1 | grep UpToDate/UpToDate")
	r.sh(t, r.host2, "drbdadm primary vm1")
}

// TestStorageDRBDMigration breaks the replication during live migrations. The guest must keep running on the
// source, which has all its writes.
func TestStorageDRBDMigration(t *testing.T) {
	prereq.Long(t)
	r := newDRBDRig(t)
	const disconnected, freezeStatus = "is disconnected from its peer", "drbdsetup events2 --now all >/run/new; mv /run/new /run/status; "
	diverge := func(t *testing.T) {
		r.until(t, "host2 lacks writes", func() bool { return r.count(t, r.host1) > r.count(t, r.host2)+2 })
	}
	r.onBoth(t, "drbdsetup disk-options 0 --fencing=dont-care")
	for _, c := range []struct {
		name, reason string
		fault        func(t *testing.T)
		repair       string // on host2
	}{
		{"disconnect on the source", disconnected, func(t *testing.T) { r.sh(t, r.host1, "drbdadm disconnect vm1"); diverge(t) }, ""},
		{"disconnect on the target, seen at the switchover", disconnected, func(t *testing.T) {
			r.sh(t, r.host1, freezeStatus)
			r.sh(t, r.host2, "drbdadm disconnect vm1")
			diverge(t)
		}, ""},
		{"silent link loss", disconnected, func(t *testing.T) { r.onBoth(t, cutReplication) }, ""},
		{"resynchronization, seen at the switchover", "has a peer whose disk is Inconsistent", func(t *testing.T) {
			r.sh(t, r.host1, freezeStatus+"drbdadm pause-sync vm1; drbdadm disconnect vm1")
			diverge(t)
			r.sh(t, r.host2, dropConnection+"drbdadm secondary vm1; drbdadm connect --discard-my-data vm1")
			r.sh(t, r.host1, "drbdadm connect vm1")
			r.await(t, r.host2, "drbdadm cstate vm1 | grep PausedSyncT")
			r.sh(t, r.host2, "drbdadm primary vm1")
		}, ""},
		{"detach on the target", "has a peer whose disk is Diskless", func(t *testing.T) {
			r.sh(t, r.host1, freezeStatus)
			r.sh(t, r.host2, "drbdadm detach vm1")
		}, "drbdadm attach vm1; drbdsetup disk-options 0 --fencing=dont-care"},
	} {
		if !t.Run(c.name, func(t *testing.T) {
			r.wantStayed(t, r.migrateWith(t, func() { c.fault(t) }), c.reason)
			r.sh(t, r.host2, "test ! -e /run/libvirt/qemu/vm1.pid; "+c.repair)
			r.sh(t, r.host1, "drbdadm resume-sync vm1 || true")
			r.resynchronize(t)
		}) {
			t.Fatalf("the last write on host1 is %d", r.count(t, r.host1))
		}
	}

	// The source's disk is not needed, because the target has received every write.
	t.Run("detach on the source", func(t *testing.T) {
		if out := r.migrateWith(t, func() { r.sh(t, r.host1, "drbdadm detach vm1") }); !strings.Contains(out, "exit 0") {
			t.Fatalf("the VM cannot leave a node that has lost its disk:\n%s", out)
		}
		r.sh(t, r.host1, "drbdadm attach vm1")
		r.await(t, r.host1, "drbdadm dstate vm1 | grep UpToDate/UpToDate")
		r.await(t, r.host1, "clusvcadm -M vm:vm1 -m "+r.host1.ClusterName())
		r.qemu = r.sh(t, r.host1, "cat /run/libvirt/qemu/vm1.pid")
	})

	// With the guide's fencing policy, DRBD suspends the guest's I/O until host2 is fenced.
	t.Run("fencing policy", func(t *testing.T) {
		r.onBoth(t, "drbdadm adjust vm1; drbdsetup show vm1 | grep resource-and-stonith")
		out := r.migrateWith(t, func() { r.onBoth(t, cutReplication) })
		r.until(t, "host2 is fenced", func() bool { return !r.host2.On() })
		r.wantStayed(t, out, disconnected)
	})
}
