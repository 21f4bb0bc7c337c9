package corosync

import (
	"slices"
	"sync"
	"time"

	"fangnetz/internal/host/watchdog"
	"fangnetz/internal/model/cluster"
)

// pairLinks follows the packets from the other node of a pair, link by link. Its times are values of watchdog.Uptime.
type pairLinks struct {
	mu      sync.Mutex
	packets []uint64
	heard   []time.Duration // end of the read that first showed each counter
	sampled time.Duration   // start of the latest read
}

func (p *pairLinks) sample(packets []uint64, began, ended time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(packets) != len(p.packets) {
		p.packets, p.heard = packets, slices.Repeat([]time.Duration{ended}, len(packets))
	}
	for link := range packets {
		if packets[link] != p.packets[link] {
			p.heard[link] = ended
		}
	}
	p.packets, p.sampled = packets, began
}

// report counts a link as working if it has been heard since `recent`.
func (p *pairLinks) report(recent time.Duration) cluster.Cable {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.heard) == 0 {
		return cluster.Cable{}
	}
	allLinks := slices.Min(p.heard) > recent && slices.Min(p.packets) > 0
	return cluster.Cable{AllLinks: allLinks, Heard: slices.Max(p.heard), Sampled: p.sampled}
}

// Cable reports the packets from the other node of a pair.
func (c *Corosync) Cable() cluster.Cable {
	return c.pairLinks.report(watchdog.Uptime() - 2*c.ringConfig().timeouts().Probe)
}
