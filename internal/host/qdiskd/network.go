package qdiskd

import (
	"context"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"fangnetz/internal/sys/icmp"
	"fangnetz/internal/sys/wait"
)

const (
	// probesPerToken makes missedPings probes end before corosync reports a split.
	probesPerToken = 4
	missedPings    = 2
	// recentProbes is the number of probes for which a lost carrier or target counts. An older loss did not cause
	// the split.
	recentProbes = 3 * probesPerToken
)

// networkEvidence counts the signs that this node, and not its peer, has lost the network. It only ranks the nodes
// in a split, so a host that has no gateway or blocks ping loses nothing.
type networkEvidence struct {
	probes   int
	carrier  map[string]int // the latest probe at which each link had a carrier
	answered int            // the latest probe that any target has answered; 0 if none has
}

// record takes the result of one probe, and returns the number of faults.
func (n *networkEvidence) record(carriers map[string]bool, answered bool) (faults uint8) {
	n.probes++
	known := map[string]int{}
	linkLost := false
	for name, up := range carriers {
		if known[name] = n.carrier[name]; up {
			known[name] = n.probes
		}
		linkLost = linkLost || !up && known[name] > 0 && n.probes-known[name] <= recentProbes
	}
	if n.carrier = known; answered {
		n.answered = n.probes
	}
	if linkLost {
		faults++
	}
	if missed := n.probes - n.answered; n.answered > 0 && missed >= missedPings && missed <= recentProbes {
		faults++
	}
	return faults
}

// watchNetwork keeps `faults` current until ctx ends. It pings the default gateways and the peer's BMCs.
func watchNetwork(ctx context.Context, token time.Duration, peerBMCs []string, faults *atomic.Uint32) {
	var evidence networkEvidence
	var bmcs atomic.Pointer[[]net.IP]
	bmcs.Store(new([]net.IP))
	go resolve(ctx, peerBMCs, &bmcs)
	var gateways []net.IP
	for ctx.Err() == nil {
		probe, cancel := context.WithTimeout(ctx, token/probesPerToken)
		if current := icmp.Gateways(); len(current) > 0 { // a link that goes down takes its routes with it
			gateways = current
		}
		var answered atomic.Bool
		var pings sync.WaitGroup
		for _, ip := range slices.Concat(gateways, *bmcs.Load()) {
			pings.Go(func() { answered.CompareAndSwap(false, icmp.Ping(probe, ip) == nil) })
		}
		pings.Wait()
		faults.Store(uint32(evidence.record(carriers(), answered.Load())))
		<-probe.Done()
		cancel()
	}
}

// resolve looks the hosts up until all have an address. It does not repeat that, because DNS fails with the network.
func resolve(ctx context.Context, hosts []string, to *atomic.Pointer[[]net.IP]) {
	for {
		var found []net.IP
		for _, host := range hosts {
			if ips, err := net.DefaultResolver.LookupIP(ctx, "ip", host); err == nil {
				found = append(found, ips[0])
			}
		}
		if to.Store(&found); len(found) == len(hosts) || wait.Sleep(ctx, time.Minute) != nil {
			return
		}
	}
}

// carriers reports which links have a carrier. It omits taps and bridges, whose carrier follows the guests.
func carriers() map[string]bool {
	links, _ := net.Interfaces() // without the list there is no evidence
	up := map[string]bool{}
	for _, link := range links {
		has := func(file string) bool {
			_, err := os.Stat("/sys/class/net/" + link.Name + "/" + file)
			return err == nil
		}
		if !has("tun_flags") && !has("bridge") {
			up[link.Name] = link.Flags&net.FlagRunning != 0
		}
	}
	return up
}
