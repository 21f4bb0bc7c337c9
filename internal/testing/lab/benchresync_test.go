package lab

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"
)

const (
	resyncMiB = 1024
	// withoutRateOptions leaves the file of release 0.10.
	withoutRateOptions = "/max-buffers\\|c-fill-target\\|c-max-rate/d"
)

// BenchmarkMirrorResync fills a blank replica beside a writing guest: with DRBD's default rates, with the file of
// ccs --addmirror, and with a plain TCP copy between the same disks. It then fills links of a limited speed, which also
// carry the only cluster link. All figures use the hosts' clocks, which are slow enough for DRBD's limits to matter.
func BenchmarkMirrorResync(b *testing.B) {
	r := newSlowedMirrorRig(b, 2, 4)
	r.setUpWith(b, "--witness none")
	r.both(b, fmt.Sprintf("lvcreate -n web -L %dM vms; lvcreate -n plain -l 100%%FREE vms", resyncMiB))
	r.sh(b, r.host1, "ccs --addmirror web /dev/vms/web")
	r.addGuest(b, r.host1, "web", "/dev/drbd0", false)
	r.awaitOrder(b, "web")
	results := samples{}
	r.both(b, "cp /etc/drbd.d/web.res /tmp; sed -i '"+withoutRateOptions+"' /etc/drbd.d/web.res; drbdadm adjust web")
	r.resynchronize(b, results, "defaults", time.Hour)
	r.both(b, "cp /tmp/web.res /etc/drbd.d; drbdadm adjust web")
	r.resynchronize(b, results, "addmirror", time.Hour)
	results.add("tcp-MiB/s", r.copyOverTCP(b))
	r.limitLink(b, Public, 1000)
	r.resynchronize(b, results, "1000Mbit", time.Hour)
	r.limitLink(b, Public, 100)
	r.resynchronize(b, results, "100Mbit", 20*time.Second)
	r.judge(b, "web")
	results.report(b)
}

// resynchronize records the rate of a full copy to host2, and the longest time between two writes of the guest.
func (r *mirrorRig) resynchronize(b *testing.B, results samples, name string, limit time.Duration) {
	kernel, daemon := len(r.log(r.host2, "kernel")), len(r.log(r.host1, "cmand.log"))
	logged := func(text string) bool { return strings.Contains(r.log(r.host2, "kernel")[kernel:], text) }
	r.sh(b, r.host2, "drbdadm invalidate web")
	began := time.Now()
	written, last, longest := len(r.acks("web")), began, time.Duration(0)
	for !logged("Resync done") && r.hostSeconds(time.Since(began)) < limit.Seconds() {
		time.Sleep(100 * time.Millisecond)
		longest = max(longest, time.Since(last))
		if n := len(r.acks("web")); n > written {
			written, last = n, time.Now()
		}
	}
	seconds, missingKiB := r.hostSeconds(time.Since(began)), 0.0
	_, err := fmt.Sscan(r.sh(b, r.host2, "sed -n 's/.*oos://p' /proc/drbd"), &missingKiB)
	r.check(b, err)
	results.add(name+"-MiB/s", (resyncMiB-missingKiB/1024)/seconds)
	results.add(name+"-write-gap-s", r.hostSeconds(longest))
	if changes := r.log(r.host1, "cmand.log")[daemon:]; strings.Contains(changes, "what=\"members") || logged("PingAck") {
		b.Errorf("%s: the membership has changed, or DRBD has lost its connection:\n%s", name, changes)
	}
}

func (r *mirrorRig) copyOverTCP(b *testing.B) (mibPerSecond float64) {
	const mebibytes = resyncMiB / 2
	r.sh(b, r.host2, "busybox nc -l -p 9000 -e /bin/dd of=/dev/vms/plain bs=1M iflag=fullblock oflag=direct </dev/null >/dev/null 2>&1 &\nsleep 1")
	began := time.Now()
	r.sh(b, r.host1, fmt.Sprintf("bash -c 'dd if=/dev/vms/plain bs=1M count=%d iflag=direct >/dev/tcp/%s/9000'", mebibytes, r.host2.Address(Public)))
	return mebibytes / r.hostSeconds(time.Since(began))
}

// limitLink sets the speed of the switch's ports. Each port queues 50 ms.
func (r *mirrorRig) limitLink(b *testing.B, link Link, megabits int) {
	for _, h := range r.pair {
		rate, latency := fmt.Sprint(1000*megabits/r.clock.slowdown, "kbit"), fmt.Sprint(50*r.clock.slowdown, "ms")
		if out, err := exec.Command("tc", "qdisc", "replace", "dev", h.port(link), "root", "tbf", "rate", rate, "burst", "128k", "latency", latency).CombinedOutput(); err != nil {
			b.Fatalf("tc: %v: %s", err, out)
		}
	}
}
