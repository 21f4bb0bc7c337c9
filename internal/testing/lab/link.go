package lab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
)

// Link is one of the networks that every host is connected to.
type Link int

const (
	Public  Link = iota // eth0: users, administrators, BMCs
	Cluster             // eth1: corosync
)

var links = [...]struct {
	bridge, device, prefix string
}{
	{"public", "eth0", "192.168.10."},
	{"cluster", "eth1", "192.168.20."},
}

func (l Link) String() string { return links[l].bridge }

// Address returns the host's IP address on the link.
func (h *Host) Address(l Link) string { return fmt.Sprintf("%s%d", links[l].prefix, 10+h.number) }

// PowerAddress is the IPMI address of the host's BMC, on the public link.
func (h *Host) PowerAddress() string { return h.SupplyAddress(1) }

// SupplyAddress is the IPMI address of the BMC for one power supply. Supplies are numbered
// from 1.
func (h *Host) SupplyAddress(supply int) string {
	return fmt.Sprintf("%s%d", links[Public].prefix, 100*supply+h.number)
}

// port is the name of the host's bridge port on the link.
func (h *Host) port(l Link) string { return h.nicPort(int(l)) }

func (h *Host) nicPort(nic int) string { return fmt.Sprintf("%s-eth%d", h.Name, nic) }

// cable creates the rack's bridges, and adds the addresses of the BMCs and the storage to the
// public bridge.
func cable(ctx context.Context, hosts []*Host) error {
	var b strings.Builder
	fmt.Fprintln(&b, "link set lo up")
	for i, l := range links {
		// Snooping is off, so that corosync's multicast works without a querier. The MAC address is
		// fixed, because a bridge otherwise uses a port's address and changes it when a host comes or
		// goes. The storage and the BMCs would then be unreachable until the neighbor caches are
		// refreshed.
		fmt.Fprintf(&b, "link add %s address 52:54:00:0a:%02x:ff type bridge mcast_snooping 0\nlink set %s up\n", l.bridge, i, l.bridge)
	}
	fmt.Fprintf(&b, "addr add %s/24 dev %s\n", storageAddress, Public)
	for _, h := range hosts {
		fmt.Fprintf(&b, "addr add %s/24 dev %s\n", h.PowerAddress(), Public)
	}
	return ip(ctx, b.String())
}

func uncable() error {
	_ = exec.Command("nft", "flush", "ruleset").Run() // affects only the rack's network namespace
	var b strings.Builder
	for _, l := range links {
		if _, err := net.InterfaceByName(l.bridge); err == nil {
			fmt.Fprintf(&b, "link del %s\n", l.bridge)
		}
	}
	return ip(context.Background(), b.String())
}

// plugIn connects the host to each bridge. An interface keeps its MAC address across boots,
// because its peers have cached that address.
func (h *Host) plugIn(ctx context.Context, pid int) error {
	h.cabling.Lock()
	defer h.cabling.Unlock()
	h.unplug() // an interrupted boot may have left links behind
	var outside, inside strings.Builder
	fmt.Fprintln(&inside, "link set lo up")
	for i, l := range links {
		port := h.port(Link(i))
		state := "up"
		if h.isCut(Link(i)) {
			state = "down"
		}
		fmt.Fprintf(&outside, "link add %s type veth peer name %s address 52:54:00:0a:%02x:%02x netns %d\nlink set %s master %s %s\n",
			port, l.device, i, h.number, pid, port, l.bridge, state)
		fmt.Fprintf(&inside, "addr add %s/24 dev %s\nlink set %s up\n", h.Address(Link(i)), l.device, l.device)
	}
	if err := errors.Join(ip(ctx, outside.String()), h.followDirectCable(ctx)); err != nil {
		return err
	}
	return ip(ctx, inside.String(), "nsenter", "-n", "-t", fmt.Sprint(pid), "--")
}

// unplug deletes the host's links at once. The kernel would delete them only after a delay.
func (h *Host) unplug() {
	for i := range virtualHostNICs {
		_ = ip(context.Background(), "link del "+h.nicPort(i)+"\n")
	}
	_ = h.followDirectCable(context.Background())
}

// Cut unplugs the host's cable on the link, so its interface loses the carrier. The cable
// stays unplugged across boots, until [Host.Mend].
func (h *Host) Cut(ctx context.Context, l Link) error { return h.setCut(ctx, l, true, "down") }

// Mend undoes [Host.Cut].
func (h *Host) Mend(ctx context.Context, l Link) error { return h.setCut(ctx, l, false, "up") }

func (h *Host) setCut(ctx context.Context, l Link, cut bool, state string) error {
	if h.lab.pullDirectCable(l, cut) {
		return h.followDirectCable(ctx)
	}
	h.cabling.Lock()
	defer h.cabling.Unlock()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.cut[l] = cut
	if _, err := net.InterfaceByName(h.port(l)); h.init == nil || err != nil {
		return nil // the host is off or still booting; plugIn applies h.cut when it creates the links
	}
	return ip(ctx, fmt.Sprintf("link set %s %s\n", h.port(l), state))
}

// Deafen makes the host drop the given percentage of the packets from others on the cluster
// link. They still receive its packets. The loss lasts until [Host.Undeafen] or the host's
// next boot.
func (h *Host) Deafen(ctx context.Context, percent int, others ...*Host) error {
	rules := "table inet deaf {\n chain input {\n  type filter hook input priority 0\n"
	share := ""
	if percent < 100 {
		share = fmt.Sprintf("numgen random mod 100 < %d ", percent)
	}
	for _, o := range others {
		rules += fmt.Sprintf("  ip saddr %s %sdrop\n", o.Address(Cluster), share)
	}
	out, err := h.RunInput(ctx, rules+" }\n}\n", "nft", "-f", "-")
	if err == nil {
		err = out.Err()
	}
	return err
}

// Undeafen undoes [Host.Deafen]. It also succeeds if the host drops no packets.
func (h *Host) Undeafen(ctx context.Context) error {
	_, err := h.Run(ctx, "nft", "delete", "table", "inet", "deaf")
	return err
}

func (h *Host) isCut(l Link) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.cut[l]
}

// Listeners returns the TCP ports, sorted, on which something listens on the
// host, loopback included.
func (h *Host) Listeners() ([]int, error) {
	var ports []int
	for _, family := range []string{"tcp", "tcp6"} {
		// sl local_address rem_address st ...; 0A: listening (proc(5))
		table, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/%s", h.pid(), family))
		if err != nil {
			return nil, fmt.Errorf("%s: cannot list listeners: %v", h.Name, err)
		}
		for line := range strings.Lines(string(table)) {
			f := strings.Fields(line)
			if len(f) < 4 || f[3] != "0A" {
				continue
			}
			_, hex, _ := strings.Cut(f[1], ":")
			port, err := strconv.ParseUint(hex, 16, 16)
			if err != nil {
				return nil, fmt.Errorf("%s: no port in %q", h.Name, f[1])
			}
			ports = append(ports, int(port))
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports), nil
}

// ip passes lines to ip(8) on standard input. prefix is an optional wrapper command.
func ip(ctx context.Context, lines string, prefix ...string) error {
	argv := append(prefix, "ip", "-batch", "-")
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Stdin = strings.NewReader(lines)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("cannot set up links with %q: %v: %s", lines, err, strings.TrimSpace(string(out)))
	}
	return nil
}
