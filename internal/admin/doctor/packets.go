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

// headers are those of IP and ICMP, bytes.
func headers(a netip.Addr) int {
	if a.Is6() {
		return 48
	}
	return 28
}

// packets looks whether the largest packets of this node's interfaces reach the
// others: where they get lost, small ones pass, and migrations hang.
func packets(ctx context.Context, h *host, say *notes) error {
	if len(h.Conf.Nodes) < 2 {
		return nil
	}
	all, err := h.links()
	if err != nil {
		return err
	}
	var wg sync.WaitGroup
	for link, name := range addressNames(*h.Node) {
		at, err := h.locate(ctx, name)
		if err != nil {
			continue // said by names
		}
		d := all.with(at)
		if d == nil {
			continue // said by links
		}
		say.fact("mtu", fmt.Sprintf("link %d", link), strconv.Itoa(d.MTU))
		if h.Conf.Totem.NetMTU > d.MTU {
			say.warn(fmt.Sprintf("ip link set %s mtu %d", d.Name, h.Conf.Totem.NetMTU), "netmtu of <totem> is %d, but the MTU of %s is %d", h.Conf.Totem.NetMTU, d.Name, d.MTU)
		}
		for _, n := range h.peers() {
			if link < len(addressNames(n)) {
				wg.Go(func() { h.ping(ctx, say, addressNames(n)[link], d.MTU) })
			}
		}
	}
	wg.Wait()
	return nil
}

// ping sends another node the largest packets that may not be cut, and if they
// get lost, small ones.
func (h *host) ping(ctx context.Context, say *notes, name string, mtu int) {
	to, err := h.locate(ctx, name)
	if err != nil {
		return // said by names
	}
	send := func(size int) error {
		_, err := h.Run(ctx, "ping", "-n", "-q", "-c", "3", "-i", "0.3", "-w", "4", "-M", "do", "-s", strconv.Itoa(size-headers(to)), to.String())
		return err
	}
	again := fmt.Sprintf("ping -M do -s %d %s", mtu-headers(to), to)
	switch err := send(mtu); {
	case err == nil || ctx.Err() != nil:
	case errors.Is(err, exec.ErrNotFound):
		say.advise("apt-get install iputils-ping || dnf install iputils", "cannot check the path MTU to the other nodes, because ping is not installed")
	case send(576) != nil:
		say.advise(again, "%s (%s) does not answer ping, so the path MTU cannot be checked", name, to)
	default:
		say.warn(again, "packets of %d bytes do not reach %s (%s), but small packets do; set the same MTU on all nodes and switches", mtu, name, to)
	}
}
