package lab

import (
	"strings"
	"testing"

	"fangnetz/internal/admin/setup"
	"fangnetz/internal/testing/prereq"
)

// With DRBD and DLM, the survivor's I/O waits for the fencing of a lost host. That host therefore gets no grace time.

// wantNoGrace cuts off a host whose BMC says "on", and logs for how long a write on host1 blocks.
func (r *sanRig) wantNoGrace(t *testing.T, victim *Host, write string) {
	r.sh(t, r.host1, `busybox sh -c 'while `+write+`; do cut -d" " -f1 /proc/uptime; sleep 0.3; done' </dev/null >/var/log/writes 2>&1 &`)
	writes := func() int { return strings.Count(r.log(r.host1, "writes"), "\n") }
	r.until(t, "host1 writes", func() bool { return writes() > 2 })
	r.setLinks(t, (*Host).Cut, victim)
	r.until(t, "the host is fenced", func() bool {
		return strings.Contains(r.log(r.host1, "cmand.log"), "fence "+victim.ClusterName()+" success")
	})
	before := writes()
	r.until(t, "host1 writes again", func() bool { return writes() > before+2 })
	if strings.Contains(r.log(r.host1, "cmand.log"), "not fencing") {
		t.Error("the host was given time to return")
	}
	longest := r.sh(t, r.host1, `awk 'NR > 1 && $1 - last > most { most = $1 - last } { last = $1 } END { print most }' /var/log/writes`)
	t.Logf("the longest write took %s s of host1's clock", strings.TrimSpace(longest))
}

const writeDRBD = "/bin/dd if=/dev/zero of=/dev/drbd0 count=1 oflag=direct status=none"

func TestStorageGraceDRBD(t *testing.T) {
	prereq.Long(t)
	r := mirroredPair(t)
	r.wantNoGrace(t, r.host2, writeDRBD)
}

// TestStorageGraceBesideDRBD stalls only corosync. DRBD keeps working, so the host gets its time.
func TestStorageGraceBesideDRBD(t *testing.T) {
	prereq.Long(t)
	r := mirroredPair(t)
	r.sh(t, r.host2, "kill -STOP $(pidof corosync)")
	r.until(t, "host1 waits for host2", func() bool { return strings.Contains(r.log(r.host1, "cmand.log"), "not fencing") })
	r.sh(t, r.host1, "sleep 12; "+writeDRBD)
	if strings.Contains(r.log(r.host1, "cmand.log"), "fencing node") {
		t.Error("the host was fenced although DRBD works")
	}
}

// mirroredPair returns the pair of ccs --setup, with host1 as the primary of the manual's DRBD resource.
func mirroredPair(t *testing.T) *sanRig {
	r := newSANRig(t, 2)
	resource, up, first, _ := r.drbdGuide(t)
	for _, h := range r.Hosts {
		r.check(t, h.WriteFile(confFile, string(setup.Recommended("lab", setupNodes(r.Hosts), SharedDisk)), 0o640))
		r.check(t, h.WriteFile("/etc/drbd.d/vm1.res", resource, 0o644))
		r.check(t, h.PowerOn(t.Context()))
	}
	for _, h := range r.Hosts {
		r.check(t, h.AwaitSSH(t.Context()))
	}
	r.sh(t, r.host1, "echo y | mkqdisk -l lab -c "+SharedDisk)
	for _, h := range r.Hosts {
		r.sh(t, h, privateDisk+up+"/etc/rc.boot cmand >/dev/null 2>&1 &")
	}
	r.sh(t, r.host1, first)
	r.await(t, r.host1, "drbdadm dstate vm1 | grep UpToDate/UpToDate && drbdadm primary vm1")
	r.await(t, r.host1, `clustat --json | grep '"voting": true' && [ $(grep -c 'outage_timeout of version' /var/log/cmand.log) -ge 2 ]`)
	return r
}

func TestStorageGraceGFS2(t *testing.T) {
	prereq.Long(t)
	r := newSANRig(t, 3)
	r.form(t, r.QEMUClusterConf(`<rm outage_timeout="180"/>`), "cmand")
	r.wantNoGrace(t, r.Hosts[2], "touch /gfs/new && rm /gfs/new")
}
