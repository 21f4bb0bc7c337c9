package lab

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// drbdGuide returns the four code blocks of the manual's section, with the lab's names and disk.
func (r *sanRig) drbdGuide(t *testing.T) (resource, up, first, promote string) {
	text, err := os.ReadFile("../../../man/cluster-storage.5")
	r.check(t, err)
	_, section, _ := strings.Cut(string(text), "\n.Ss DRBD with two Primaries\n")
	section, _, _ = strings.Cut(section, "\n.Ss ")
	parts := strings.Split(strings.NewReplacer("/dev/sdb", "/dev/loop0", "node1.example.com", r.host1.FQDN(), "node2.example.com", r.host2.FQDN(),
		"192.168.20.1", r.host1.Address(Public), "192.168.20.2", r.host2.Address(Public), ".Bd -literal -offset indent", ".Ed").Replace(section), ".Ed\n")
	if len(parts) != 9 {
		t.Fatalf("the DRBD guide has %d code blocks; want 4", len(parts)/2)
	}
	return parts[1], parts[3], parts[5], parts[7]
}

// privateDisk gives a host the disk /dev/loop0 of its own.
const privateDisk = "modprobe loop; truncate -s 128M /tmp/disk; losetup /dev/loop0 /tmp/disk\n"

// drbdWriter is the definition of the writer, with its name and device.
const drbdWriter = `<domain type="qemu"><name>%s</name><memory unit="MiB">16</memory>
<os><type arch="x86_64" machine="pc">hvm</type></os><features><acpi/><tcg><tb-cache unit="MiB">8</tb-cache></tcg></features>
<devices><controller type="usb" model="none"/><memballoon model="none"/>
<disk type="block"><driver type="raw" cache="none"/><source dev="%s"/><target dev="hda" bus="ide"/></disk>
</devices></domain>`

var drbdWriterImage = writerCode + strings.Repeat("\x00", 510-len(writerCode)) + "\x55\xaa" + strings.Repeat("\x00", 512)

// replicaLog logs the guest's counters on the local replica, with the host's clock.
const replicaLog = `busybox sh -c 'while sleep 0.5; do
	now=$(/bin/dd if=/dev/drbd0 iflag=direct skip=1 count=1 status=none | od -An -tu4 -j32 -N8); read time _ </proc/uptime
	[ "$now" = "$last" ] || echo $time $now; last=$now
done' </dev/null >/var/log/replica 2>/dev/null &`

type replicaWrite struct {
	at          float64
	boot, count int
}

func (r *sanRig) replicaWrites(h *Host) (all []replicaWrite) {
	for line := range strings.Lines(r.log(h, "replica")) {
		var w replicaWrite
		if _, err := fmt.Sscan(line, &w.at, &w.boot, &w.count); err == nil && strings.HasSuffix(line, "\n") {
			all = append(all, w)
		}
	}
	return all
}

// refused runs a command that must fail, and looks for a text in its output or the new lines of cmand's log.
func (r *sanRig) refused(t *testing.T, h *Host, command, text string) {
	t.Helper()
	before := len(r.log(h, "cmand.log"))
	out := r.sh(t, h, command+" 2>&1 && echo ACCEPTED; sleep 1")
	if out += r.log(h, "cmand.log")[before:]; strings.Contains(out, "ACCEPTED") || !strings.Contains(out, text) {
		t.Errorf("%s: want a refusal with %q, got:\n%s", command, text, out)
	}
}

// TestStorageDRBD builds the cluster of the manual. A VM must not move to a disconnected replica.
// It then migrates, loses its host, and continues on its last write.
func TestStorageDRBD(t *testing.T) {
	prereq.Long(t)
	r := newSANRig(t, 2)
	resource, up, first, promote := r.drbdGuide(t)
	for _, h := range r.Hosts {
		r.check(t, h.WriteFile("/etc/cluster/cluster.conf", r.QEMUClusterConf(
			`<rm><vm name="vm1" xmlfile="/root/vm1.xml" autostart="0"><action name="stop" timeout="2"/></vm></rm>`), 0o640))
		r.check(t, h.WriteFile("/root/vm1.xml", fmt.Sprintf(drbdWriter, "vm1", "/dev/drbd0"), 0o644))
		r.check(t, h.WriteFile("/root/vm1.img", drbdWriterImage, 0o644))
		r.check(t, h.WriteFile("/etc/drbd.d/vm1.res", resource, 0o644))
		r.check(t, h.PowerOn(t.Context()))
	}
	for _, h := range r.Hosts {
		r.check(t, h.AwaitSSH(t.Context()))
		r.sh(t, h, privateDisk+up+"/etc/rc.boot libvirtd cmand >/dev/null 2>&1 &")
	}
	migrate := "-M vm:vm1 -m " + r.host2.ClusterName()
	r.sh(t, r.host1, first+promote+"dd if=/root/vm1.img of=/dev/drbd0 oflag=direct")
	r.await(t, r.host1, "clustat -s vm:vm1 | grep disabled")
	r.sh(t, r.host1, "clusvcadm -e vm:vm1 -m "+r.host1.ClusterName())
	r.refused(t, r.host1, "clusvcadm --dry-run "+migrate, "is Secondary on its peer")

	const noPolicy = "DRBD resource vm1 has no fencing policy"
	if out := r.sh(t, r.host1, "cmand doctor || true"); strings.Contains(out, noPolicy) {
		t.Errorf("doctor overlooks the guide's fencing policy:\n%s", out)
	}

	// Without a fencing policy, both replicas stay UpToDate when they are disconnected.
	r.sh(t, r.host2, promote+"drbdsetup disk-options 0 --fencing=dont-care")
	r.sh(t, r.host1, "drbdsetup disk-options 0 --fencing=dont-care; drbdadm disconnect vm1; drbdsetup events2 --now all >/var/log/events2")
	r.refused(t, r.host1, "clusvcadm "+migrate, "is disconnected from its peer")
	if t.Failed() {
		t.FailNow()
	}
	r.await(t, r.host1, `clustat --json -s vm:vm1 | grep '"no_failover_target": true'`)
	r.wantOutput(t, r.host1, "cmand doctor", "vm:vm1 cannot restart: on "+r.host2.ClusterName()+", DRBD device /dev/drbd0", noPolicy)
	r.refused(t, r.host1, "clusvcadm --dry-run -r vm:vm1", "is disconnected from its peer")
	r.sh(t, r.host1, "clusvcadm -d vm:vm1")
	r.refused(t, r.host2, "clusvcadm -e vm:vm1 -m "+r.host2.ClusterName(), "has a copy of its own")
	r.sh(t, r.host2, "clusvcadm -d vm:vm1; drbdadm secondary vm1; drbdadm disconnect vm1; drbdadm connect --discard-my-data vm1")
	r.sh(t, r.host1, "drbdadm adjust vm1")
	r.await(t, r.host2, "drbdadm dstate vm1 | grep UpToDate/UpToDate")
	r.sh(t, r.host2, "drbdadm adjust vm1; "+promote+replicaLog)

	r.sh(t, r.host1, "clusvcadm -e vm:vm1 -m "+r.host1.ClusterName()+"; clusvcadm "+migrate+"; "+replicaLog)
	r.until(t, "the guest writes on host2", func() bool { return len(r.replicaWrites(r.host1)) > 3 })
	r.await(t, r.host1, `clustat --json -s vm:vm1 | grep '"no_failover_target": false'`)
	r.check(t, r.host2.PowerOff())
	seen := r.replicaWrites(r.host2)
	acknowledged := seen[len(seen)-1]
	var last, next replicaWrite
	r.until(t, "the guest writes again", func() bool {
		for _, next = range r.replicaWrites(r.host1) {
			// The first write reaches the local disk before DRBD acknowledges it. A second one proves that it did.
			if next.boot <= acknowledged.boot {
				last = next
			} else if next.count != last.count+1 {
				return true
			}
		}
		return false
	})
	t.Logf("the guest wrote again after %.0f s of host1's clock, which is slowed %d times like every timeout", next.at-last.at, r.clock.slowdown)
	if last.count < acknowledged.count-1 || next.count <= last.count || next.boot != acknowledged.boot+1 { // host2's last write may have been in flight
		t.Errorf("host1 has %+v and then %+v; want the data of host2's %+v", last, next, acknowledged)
	}
	r.await(t, r.host1, "dmesg | grep 'fence-peer helper [rb]'")
	t.Log(r.sh(t, r.host1, "dmesg | grep fence-peer; dmesg | grep -q 'fence-peer helper returned 7'"))
	if n := strings.Count(r.log(r.host1, "cmand.log"), "agent fence_lab result: success"); n != 1 {
		t.Errorf("host2 was fenced %d times; want once", n)
	}
}
