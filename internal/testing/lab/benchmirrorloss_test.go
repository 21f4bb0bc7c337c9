package lab

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

// lossOptions are DRBD's options, by the name of the resource that has them. The names give ping-int and ping-timeout.
var lossOptions = map[string]string{
	"default": "",
	"p2t15":   "ping-int 2; ping-timeout 15; timeout 15; ko-count 28;",
	"p2t20":   "ping-int 2; ping-timeout 20;",
	"p1t20":   "ping-int 1; ping-timeout 20;",
	"p1t30":   "ping-int 1; ping-timeout 30;",
}

// BenchmarkMirrorLoss compares DRBD's timeouts on resources that share one link and one disk, without a cluster. It
// counts the disconnects under load and in short stalls, and times how soon a silent peer is noticed. All times are
// seconds of the hosts' clocks.
func BenchmarkMirrorLoss(b *testing.B) {
	r := newMirrorRig(b, 2)
	names := slices.Sorted(maps.Keys(lossOptions))
	script := "vgcreate vms " + SharedDisk + "; lvcreate -n plain -L 256M vms; modprobe drbd\n"
	for i, name := range names {
		script += fmt.Sprintf(`lvcreate -n %s -L 32M vms
			echo 'resource %[1]s { device minor %d; disk /dev/vms/%[1]s; meta-disk internal; net { protocol C; max-buffers 16384; %[3]s }
				on %[4]s { address %[5]s:779%[2]d; } on %[6]s { address %[7]s:779%[2]d; } }' >/etc/drbd.d/%[1]s.res
		`, name, i, lossOptions[name], r.host1.FQDN(), r.host1.Address(Cluster), r.host2.FQDN(), r.host2.Address(Cluster))
	}
	r.both(b, script+"drbdadm create-md --force all; drbdadm up all")
	connected := func() { r.await(b, r.host1, fmt.Sprintf("test $(grep -c cs:Connected /proc/drbd) = %d", len(names))) }
	connected()
	r.sh(b, r.host1, "for r in "+strings.Join(names, " ")+"; do drbdadm new-current-uuid --clear-bitmap $r/0; done; drbdadm primary all")
	results := samples{}
	count := func(what string, do func()) {
		before := len(r.log(r.host1, "kernel"))
		do()
		for _, name := range names {
			results.add(name+"-"+what, float64(strings.Count(r.log(r.host1, "kernel")[before:], "drbd "+name+": Connection closed")))
		}
	}
	const inBackground = " </dev/null >/dev/null 2>&1 &\n"
	repeat := func(command string) string {
		return "while [ ! -e /tmp/stop ]; do " + command + " || sleep 1; done" + inBackground
	}

	r.limitLink(b, Cluster, 100)
	count("drops-under-load", func() {
		for _, h := range r.pair {
			r.sh(b, h, "busybox nc -ll -p 9000 -e /bin/dd of=/dev/null"+inBackground+repeat("dd if=/dev/zero of=/dev/vms/plain bs=4M count=64 oflag=direct,dsync")+
				repeat("bash -c 'dd if=/dev/zero bs=1M count=16 >/dev/tcp/"+r.other(h).Address(Cluster)+"/9000'"))
		}
		r.sh(b, r.host1, "for d in /dev/drbd[0-9]; do "+repeat("dd if=/dev/zero of=$d bs=4M count=2 oflag=direct")+"done")
		r.sleep(time.Minute)
		b.Log(r.sh(b, r.host1, "cat /proc/drbd /proc/loadavg /proc/net/dev"))
		r.both(b, "touch /tmp/stop; while pgrep -f 'dd if=/dev/zer[o]'; do sleep 1; done")
	})
	r.sh(b, r.host1, "rm /tmp/stop; for d in /dev/drbd[0-9]; do "+repeat("dd if=/dev/zero of=$d bs=4k count=1 oflag=direct; sleep 0.5")+"done")
	reconnect := func() {
		r.both(b, "for r in "+strings.Join(names, " ")+"; do drbdadm cstate $r | grep Connected || { drbdadm disconnect $r; drbdadm connect $r; }; done")
		connected()
	}
	reconnect()
	for i := range 3 {
		r.sleep(time.Duration(i) * 700 * time.Millisecond)
		count("drops-in-2.8s-stall", func() {
			r.check(b, r.host2.StandStill(true))
			r.sleep(2800 * time.Millisecond)
			r.check(b, r.host2.StandStill(false))
			r.sleep(time.Second)
		})
		reconnect()
		r.timeLoss(b, results, slices.Clone(names))
		reconnect()
	}
	b.Log(results)
	results.report(b)
}

// timeLoss drops all packets of the cluster network until DRBD on host1 has noticed that for each resource.
func (r *mirrorRig) timeLoss(b *testing.B, results samples, waiting []string) {
	before := len(r.log(r.host1, "kernel"))
	r.link(b, false)
	defer r.link(b, true)
	for cut := time.Now(); len(waiting) > 0; time.Sleep(50 * time.Millisecond) {
		seconds, log := r.hostSeconds(time.Since(cut)), r.log(r.host1, "kernel")[before:]
		if seconds > 60 {
			b.Fatalf("%v are still connected", waiting)
		}
		waiting = slices.DeleteFunc(waiting, func(name string) bool {
			noticed := strings.Contains(log, "drbd "+name+": peer( Secondary -> Unknown )")
			if noticed {
				results.add(name+"-noticed-s", seconds)
			}
			return noticed
		})
	}
}
