package setup

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"
)

// Exchange asks a host to send and receive packets as corosync would. All hosts get theirs at the same time.
type Exchange struct {
	Self string
	// Own has the port 0 on a host whose corosync is running.
	Own    netip.AddrPort
	SendTo map[string]netip.AddrPort // by node name
	Expect []string
}

const (
	// exchangeTime is how long a host waits for the packets of the others. It also covers their later start.
	exchangeTime = 15 * time.Second
	packetPause  = 100 * time.Millisecond
)

// A packet consists of one of these bytes and the name of its sender.
const (
	probe   = "?"
	receipt = "!"
)

// run repeats its probes until each has a receipt, and listens until all expected probes have arrived.
func (e Exchange) run(ctx context.Context) Answer {
	ctx, cancel := context.WithTimeout(ctx, exchangeTime)
	defer cancel()
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(e.Own))
	if err != nil {
		return Answer{Problems: []string{fmt.Sprintf("cannot use the address of %s: %v; check /etc/hosts, and whether another corosync has the port", e.Self, err)}}
	}
	defer conn.Close()
	unreachable, unconfirmed, packet := slices.Clone(e.Expect), maps.Clone(e.SendTo), make([]byte, 512)
	waiting := func() bool { return len(unreachable)+len(unconfirmed) > 0 && ctx.Err() == nil }
	// Errors of the socket are ignored, because the receiver reports a packet that does not arrive.
	for waiting() {
		for _, to := range unconfirmed {
			_, _ = conn.WriteToUDPAddrPort([]byte(probe+e.Self), to)
		}
		for _ = conn.SetReadDeadline(time.Now().Add(packetPause)); waiting(); {
			n, from, err := conn.ReadFromUDPAddrPort(packet)
			if err != nil || n == 0 {
				break
			}
			switch kind, sender := string(packet[:1]), string(packet[1:n]); {
			case kind == receipt:
				delete(unconfirmed, sender)
			case kind == probe && slices.Contains(e.Expect, sender):
				unreachable = slices.DeleteFunc(unreachable, func(name string) bool { return name == sender })
				_, _ = conn.WriteToUDPAddrPort([]byte(receipt+e.Self), from)
			}
		}
	}
	return Answer{Unreachable: unreachable}
}
