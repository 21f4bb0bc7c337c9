package lab

import (
	"context"
	"fmt"
	"net"
	"sync"
)

// directCable is the state of the cluster network after [Lab.UseDirectCable].
type directCable struct {
	mu     sync.Mutex // lock it after the locks of a host
	used   bool
	pulled bool
}

// UseDirectCable replaces the switch of the cluster network with a cable between host1 and host2, which must be off.
// The cable carries every frame. Both ends lose the carrier when a host is off, or after [Host.Cut] of either.
//
// The cable remains a bridge with two ports, so that it also fits the tap devices of QEMU hosts.
func (l *Lab) UseDirectCable() {
	l.direct.mu.Lock()
	defer l.direct.mu.Unlock()
	l.direct.used = true
}

// pullDirectCable records a Cut or Mend, and reports whether it concerns a direct cable.
func (l *Lab) pullDirectCable(link Link, pulled bool) bool {
	l.direct.mu.Lock()
	defer l.direct.mu.Unlock()
	concerned := l.direct.used && link == Cluster
	if concerned {
		l.direct.pulled = pulled
	}
	return concerned
}

// followDirectCable sets the ports of a direct cable, after its state or that of the host has changed. Another host's
// port may be incomplete, and that host then repeats the call.
func (h *Host) followDirectCable(ctx context.Context) error {
	l := h.lab
	l.direct.mu.Lock()
	defer l.direct.mu.Unlock()
	if !l.direct.used {
		return nil
	}
	exists := func(of *Host) bool {
		_, err := net.InterfaceByName(of.port(Cluster))
		return err == nil
	}
	carrier := !l.direct.pulled && exists(l.Hosts[0]) && exists(l.Hosts[1])
	for i, each := range l.Hosts {
		state := "down"
		if carrier && i < 2 {
			state = "up"
		}
		lines := forwardAll(each.port(Cluster)) + fmt.Sprintf("link set %s %s\n", each.port(Cluster), state)
		if err := ip(ctx, lines); err != nil && each == h && exists(h) {
			return err
		}
	}
	return nil
}

// forwardAll returns the line for ip that makes a bridge port forward the frames that a switch must drop.
func forwardAll(port string) string {
	const linkLocalFrames = 0xfffd // all but flow control, which Linux never forwards
	return fmt.Sprintf("link set %s type bridge_slave group_fwd_mask %d\n", port, linkLocalFrames)
}
