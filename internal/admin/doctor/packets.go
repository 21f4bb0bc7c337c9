package doctor

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"strconv"
	"sync"
)

// headers returns the combined size of the IP and ICMP headers, in bytes.
func headers(a netip.Addr) int {
	if a.Is6() {
		return 48
	}
	return 28
}

// packets checks whether MTU-sized packets from this node reach the other nodes. If only small packets get
// through, migrations hang.
func packets(ctx context.Context, h *host, out *notes) error {
	if len(h.Conf.Nodes) < 2 {
		return nil
	}
	all, err := h.links()
	if err != nil {
		return err
	}
	var wg sync.WaitGroup
	for link, name := range h.Node.Names() {
		at, err := h.locate(ctx, name)
		if err != nil {
			continue // the "names" check reports the lookup error
		}
		d := all.with(at)
		if d == nil {
			continue // the "links" check reports that no interface has the address
		}
		out.fact("mtu", fmt.Sprintf("link %d", link), strconv.Itoa(d.MTU))
		if h.Conf.Totem.NetMTU > d.MTU {
			out.warn(fmt.Sprintf("ip link set %s mtu %d", d.Name, h.Conf.Totem.NetMTU), "netmtu of <totem> is %d, but the MTU of %s is %d", h.Conf.Totem.NetMTU, d.Name, d.MTU)
		}
		for _, n := range h.peers() {
			if link < len(n.Names()) {
				wg.Go(func() { h.ping(ctx, out, n.Names()[link], d.MTU) })
			}
		}
	}
	wg.Wait()
	return nil
}

// ping sends MTU-sized packets with the don't-fragment flag to another node. If they are lost, it tries small
// packets.
func (h *host) ping(ctx context.Context, out *notes, name string, mtu int) {
	to, err := h.locate(ctx, name)
	if err != nil {
		return // the "names" check reports the lookup error
	}
	send := func(size int) error {
		_, err := h.Run(ctx, "ping", "-n", "-q", "-c", "3", "-i", "0.3", "-w", "4", "-M", "do", "-s", strconv.Itoa(size-headers(to)), to.String())
		return err
	}
	again := fmt.Sprintf("ping -M do -s %d %s", mtu-headers(to), to)
	switch err := send(mtu); {
	case err == nil || ctx.Err() != nil:
	case errors.Is(err, exec.ErrNotFound):
		out.advise("apt-get install iputils-ping || dnf install iputils", "cannot check the path MTU to the other nodes, because ping is not installed")
	case send(576) != nil:
		out.advise(again, "%s (%s) does not answer ping, so the path MTU cannot be checked", name, to)
	default:
		out.warn(again, "packets of %d bytes do not reach %s (%s), but small packets do; set the same MTU on all nodes and switches", mtu, name, to)
	}
}
