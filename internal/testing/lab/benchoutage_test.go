package lab

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"fangnetz/internal/model/timing"
)

// outageAftermath outlasts a fencing that begins only when the network has returned.
const outageAftermath = time.Minute

var outageGuests = []Guest{{Name: "vm1", Unit: 1}, {Name: "vm2", Unit: 2}}

// BenchmarkOutage interrupts the network of a healthy pair with a guest on each host. The storage stays reachable.
// Each run builds a new cluster.
func BenchmarkOutage(b *testing.B) {
	for _, c := range []struct {
		name  string
		lasts time.Duration
		first int // the first of the hosts that are affected
		links []Link
	}{
		{"cable", 10 * time.Second, 1, []Link{Cluster}},
		{"switch", time.Minute, 0, []Link{Cluster, Public}},
	} {
		for _, contender := range []struct {
			name  string
			start func(*testing.B, *Lab)
		}{{"fangnetz", startOutageFangnetz}, {"pacemaker", startOutagePacemaker}} {
			b.Run(c.name+"/"+contender.name, func(b *testing.B) {
				l := cordRack(b, 2, timing.DeviceTimeout)
				contender.start(b, l)
				measureOutage(b, l, func() {
					for _, h := range l.Hosts[c.first:] {
						for _, link := range c.links {
							must(b, h.Cut(b.Context(), link))
							defer func() { must(b, h.Mend(b.Context(), link)) }()
						}
					}
					time.Sleep(c.lasts)
				})
			})
		}
	}
}

func startOutageFangnetz(b *testing.B, l *Lab) {
	startRecommended(b, l, nil, "vm1", "vm2")
	for i, g := range outageGuests {
		benchGuest(b, l.Hosts[i], g)
	}
}

// startOutagePacemaker lets each node fence the other. host1 wins a split, because its fencing is delayed.
func startOutagePacemaker(b *testing.B, l *Lab) {
	p := pacemaker{totem: pacemakerTotem(cordToken, len(l.Hosts)), options: nvpairs("startup-fencing=false", "stonith-action=off")}
	for i, h := range l.Hosts {
		g, bmc, delay := outageGuests[i], "bmc-"+h.Name, []string{"5s", "0s"}[i]
		p.resources += virtualDomain(b, h, g, l.Hosts)
		p.resources += fmt.Sprintf(`<primitive id="%s" class="stonith" type="fence_ipmilan"><instance_attributes id="%[1]s-settings">%s</instance_attributes></primitive>`,
			bmc, nvpairsOf(bmc, append(pacemakerBMCSettings(h), "pcmk_delay_base="+delay)...))
		p.constraints += fmt.Sprintf(`<rsc_location id="%s-home" rsc="%[1]s" node="%s" score="100"/><rsc_location id="%s-away" rsc="%[3]s" node="%[2]s" score="-INFINITY"/>`,
			g.Name, h.Name, bmc)
	}
	p.start(b, l.Hosts, 2*len(l.Hosts))
}

// measureOutage counts the guests that have booted again, and reports the longest time without a tick.
func measureOutage(b *testing.B, l *Lab, outage func()) {
	var watches []*Watch
	for i, g := range outageGuests {
		watches = append(watches, l.Watch(g.Name))
		awaitTick(b, watches[i], l.Hosts[i])
	}
	outage()
	time.Sleep(outageAftermath)
	restarted, longest := 0, time.Duration(0)
	for i, w := range watches {
		since := time.Now()
		eventually(b, 5*time.Minute, outageGuests[i].Name+" runs", func() string {
			if w.Last().At.Before(since) {
				return "no console output"
			}
			return ""
		})
		ticks, err := w.Stop()
		must(b, err)
		if slices.ContainsFunc(ticks, func(s Seen) bool { return s.Boot != ticks[0].Boot }) {
			restarted++
		}
		for j := 1; j < len(ticks); j++ {
			longest = max(longest, ticks[j].At.Sub(ticks[j-1].At))
		}
	}
	off := slices.DeleteFunc(slices.Clone(l.Hosts), (*Host).On)
	samples{"1-restarted-guests": {float64(restarted)}, "2-hosts-off": {float64(len(off))}, "3-longest-pause-s": {longest.Seconds()}}.report(b)
}
