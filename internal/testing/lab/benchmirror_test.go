package lab

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// BenchmarkMirror alternates between drbd="manage" and two permanent Primaries on one pair, and then breaks the link
// below ten resources. All times are seconds of the hosts' clocks.
func BenchmarkMirror(b *testing.B) {
	r := newMirrorRig(b, 2)
	r.setUp(b, "none")
	r.addGuest(b, r.host2, "web", r.addMirror(b, "web"), false)
	times := samples{}
	measure := func(what string, do func()) {
		began := time.Now()
		do()
		times.add(what+"-s", r.hostSeconds(time.Since(began)))
	}
	for _, mode := range slices.Repeat([]string{"manual", "manage"}, 3) {
		if mode == "manual" {
			r.useTwoPrimaries(b)
		}
		for _, to := range []*Host{r.host1, r.host2, r.host1, r.host2} {
			r.sleep(4 * time.Second)
			measure("migration-"+mode, func() { r.migrate(b, "web", to) })
		}
		r.sleep(4 * time.Second)
		measure("failover-"+mode, func() { r.switchOff(b, r.host2); r.wantOn(b, r.host1, "web") })
		r.sh(b, r.host1, "ccs --change rm drbd=manage")
		r.switchOn(b, r.host2)
		r.awaitOrder(b, "web")
		r.migrate(b, "web", r.host2)
		r.awaitOrder(b, "web")
	}
	times["held-1-resource-s"] = r.holdTimes(b, 1)
	for i := range 9 {
		name := fmt.Sprint("disk", i)
		path := r.addMirror(b, name)
		r.sh(b, r.pair[i%2], "drbdadm primary "+name+"; sleep 9999 3>"+path+" </dev/null >/dev/null 2>&1 &")
	}
	times["held-10-resources-s"] = r.holdTimes(b, 10)
	r.judge(b, "web")
	times.report(b)
}

// holdTimes cuts the link, and returns how long each resource has held its I/O after DRBD noticed that.
func (r *mirrorRig) holdTimes(b *testing.B, resources int) (seconds []float64) {
	r.both(b, "drbdadm disconnect $(drbdsetup status | awk '/^[^ ].* role:Secondary/ { print $1 }') || true; drbdadm adjust all") // aligns DRBD's timers, as a boot does
	r.await(b, r.host1, fmt.Sprintf("test $(grep -c UpToDate/UpToDate /proc/drbd) = %d", resources))
	before1, before2 := len(r.log(r.host1, "kernel")), len(r.log(r.host2, "kernel"))
	r.link(b, false)
	r.until(b, "all resources continue", func() bool {
		seconds = append(suspensions(r.log(r.host1, "kernel")[before1:]), suspensions(r.log(r.host2, "kernel")[before2:])...)
		return len(seconds) >= resources
	})
	r.link(b, true)
	r.awaitOrder(b, "web")
	return seconds
}
