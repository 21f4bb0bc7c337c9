package resource

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/netlink"
	"fangnetz/internal/sys/wait"
)

// address implements the ip agent (docs/dev/rhcs/services.md, "What the agents do"). After a stop it sleeps only if
// sleeptime is set.
func (t *task) address() error {
	text, bits, hasBits := strings.Cut(t.attr("address"), "/")
	ip, err := netip.ParseAddr(text)
	if err != nil {
		return t.refuse(2, "%q is not an IP address", t.attr("address"))
	}
	ip = ip.Unmap()
	has, err := holder(ip)
	if err != nil {
		return t.fail(1, "%v", err)
	}
	if has != nil && t.call.Action != "status" && !t.call.Started {
		// Refuse to manage the host's own address. This test is skipped for an address that the cluster
		// added. Such an address becomes primary if the host's own address is removed, and would then be
		// mistaken for the host's own.
		switch own, err := t.own(ip, has); {
		case err != nil:
			return err
		case own:
			return t.refuse(1, "%s is this host's own address; give the service a separate address", ip)
		}
	}
	switch t.call.Action {
	case "start":
		if has != nil {
			return nil
		}
		at, subnet, but := t.choose(ip)
		if at == nil {
			return lacking(t.refuse(1, "no usable interface is in the subnet of %s%s", ip, but))
		}
		if !hasBits {
			bits = fmt.Sprint(subnet.Bits())
		}
		return t.add(ip, bits, at)
	case "stop":
		if has == nil {
			return nil
		}
		if err := t.remove(ip, has); err != nil {
			return err
		}
		return t.sleep(conf.Seconds(t.attr("sleeptime")))
	case "status":
		return t.checkAddress(ip, has)
	}
	return nil
}

// own reports whether ip is the host's own address, that is, the only primary address of its subnet on
// the interface. A service address is always added next to another address of its subnet. Removing the
// host's own address would disconnect the node.
func (t *task) own(ip netip.Addr, has *net.Interface) (own bool, err error) {
	out, err := t.run("ip", "-o", "address", "show", "dev", has.Name, "primary")
	if err != nil {
		return false, err
	}
	primary, err := parseAddresses(out)
	if err != nil {
		return false, t.fail(1, "%v", err)
	}
	for _, other := range primary {
		switch {
		case other.Addr() == ip:
			own = true
		case other.Contains(ip):
			return false, nil
		}
	}
	return own, nil
}

// holder returns the interface that has the address ip, or nil if none has it. An error does not prove that
// the address is absent.
func holder(ip netip.Addr) (*net.Interface, error) {
	all, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	for i := range all {
		own, err := subnets(&all[i])
		if err != nil {
			return nil, err
		}
		for _, n := range own {
			if n.Addr() == ip {
				return &all[i], nil
			}
		}
	}
	return nil, nil
}

// subnets returns the addresses of an interface with their prefix lengths.
func subnets(i *net.Interface) ([]netip.Prefix, error) {
	addrs, err := i.Addrs() // the list is empty if the interface has just been removed
	if err != nil {
		return nil, err
	}
	var all []netip.Prefix
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			all = append(all, netip.PrefixFrom(p.Addr().Unmap(), p.Bits()))
		}
	}
	return all, nil
}

// choose returns the first interface that is up, is not a bond slave, and has an address whose subnet
// contains ip. The interface must also have a link, unless monitor_link is off. If no interface qualifies,
// the interface is nil, and the string result explains why an interface in the right subnet was rejected.
func (t *task) choose(ip netip.Addr) (at *net.Interface, subnet netip.Prefix, but string) {
	all, err := net.Interfaces()
	if err != nil {
		return nil, netip.Prefix{}, ": " + err.Error()
	}
	prefer := t.attr("prefer_interface")
	for i := range all {
		n := &all[i]
		_, slave := os.Stat("/sys/class/net/" + n.Name + "/bonding_slave")
		has, _ := subnets(n) // an interface whose addresses cannot be read is skipped
		i := slices.IndexFunc(has, func(s netip.Prefix) bool { return s.Contains(ip) })
		switch {
		case i < 0 || slave == nil:
		case n.Flags&net.FlagUp == 0:
			but = ": " + n.Name + " is down"
		case prefer != "" && prefer != n.Name:
			but = ": " + n.Name + " matches, but prefer_interface is " + prefer
		case t.watched() && !linked(n):
			but = ": " + n.Name + ` has no link (set monitor_link="0" to use it anyway)`
		default:
			return n, has[i], ""
		}
	}
	return nil, netip.Prefix{}, but
}

// watched reports whether monitor_link is on, which requires the interface to have a link.
func (t *task) watched() bool {
	return !conf.IsNo(t.attr("monitor_link"))
}

// linked reports whether an interface reaches the network. A failed query counts as no failure of the link.
func linked(i *net.Interface) bool {
	all, err := netlink.Read()
	l, _ := all.Named(i.Name)
	_, cutOff := all.DeadUplink(l)
	return err != nil || l.Carrier && !cutOff
}

// add adds the address to an interface and announces it to the neighbors. It fails if another host
// already uses the address.
func (t *task) add(ip netip.Addr, bits string, at *net.Interface) error {
	args := []string{"address", "add", ip.String() + "/" + bits, "dev", at.Name}
	if ip.Is4() {
		if _, err := t.run("ping", "-n", "-q", "-c1", "-w2", ip.String()); err == nil {
			return t.refuse(1, "IPv4 address collision %s", ip)
		}
	} else { // with ndisc_notify, the kernel announces an IPv6 address itself
		_ = os.WriteFile("/proc/sys/net/ipv6/conf/"+at.Name+"/ndisc_notify", []byte("1"), 0o644)
		args = append(args, "preferred_lft", "0") // so that the host's own connections do not use it
	}
	if out, err := t.run("ip", args...); err != nil {
		return t.fail(1, "cannot add %s/%s to %s: %s", ip, bits, at.Name, out)
	}
	has, err := holder(ip)
	switch {
	case err != nil || has == nil:
		return t.fail(1, "%s is missing after being added to %s: %v", ip, at.Name, err)
	case ip.Is4():
		return t.announce(ip, at)
	}
	return t.unique(ip, at)
}

const detection = 5 * time.Second // time allowed for IPv6 duplicate address detection

// unique waits for IPv6 duplicate address detection, and fails if another host has the address. Detection
// cannot finish without a link. In that case the address is accepted after the detection timeout.
func (t *task) unique(ip netip.Addr, at *net.Interface) error {
	for began := time.Now(); ; {
		out, err := t.run("ip", "-6", "address", "show", "dev", at.Name, "to", ip.String())
		switch {
		case err != nil:
			return err
		case !strings.Contains(out, "inet6"):
			return t.fail(1, "%v", unparsable("ip", out))
		case strings.Contains(out, "dadfailed"):
			return errors.Join(t.fail(1, "IPv6 address collision %s", ip), t.remove(ip, at))
		case !strings.Contains(out, "tentative"), time.Since(began) > detection && !linked(at):
			return nil
		}
		if err := wait.Sleep(t.ctx, 200*time.Millisecond); err != nil {
			return t.fail(1, "%v", err)
		}
	}
}

// remove removes the address from an interface, and verifies that it is gone.
func (t *task) remove(ip netip.Addr, from *net.Interface) error {
	// Without this setting, removing the primary address of a subnet also removes the secondary ones,
	// which belong to other services.
	_ = os.WriteFile("/proc/sys/net/ipv4/conf/"+from.Name+"/promote_secondaries", []byte("1"), 0o644)
	all, err := subnets(from)
	if err != nil {
		return t.fail(1, "%v", err)
	}
	for _, n := range all {
		if n.Addr() != ip {
			continue
		}
		if out, err := t.run("ip", "address", "del", n.String(), "dev", from.Name); err != nil {
			return t.fail(1, "cannot remove %s from %s: %s", ip, from.Name, out)
		}
	}
	if still, err := holder(ip); err != nil || still != nil {
		return t.fail(1, "%s is still configured after removal: %v", ip, err)
	}
	return nil
}

// checkAddress is the status check of an address. The address must be configured, and its interface must be up
// and, with monitor_link, have a link. At check depth 10 or more, the address must also respond to ping.
func (t *task) checkAddress(ip netip.Addr, has *net.Interface) error {
	switch {
	case has == nil:
		return t.fail(7, "%s is not configured", ip)
	case has.Flags&net.FlagUp == 0:
		return t.fail(1, "%s is down", has.Name)
	case t.watched() && !linked(has):
		return t.fail(7, "No link on %s...", has.Name)
	case t.call.Depth >= 10:
		if _, err := t.run("ping", "-n", "-q", "-c1", "-w2", ip.String()); err != nil && exitCode(err) != notInstalled {
			return t.fail(1, "%s does not respond to ping", ip)
		}
	}
	return nil
}

// An address is announced several times, because frames can be lost.
const (
	announcements = 3
	announceEvery = 200 * time.Millisecond
)

// announce sends gratuitous ARP requests for ip. Otherwise the neighbors would keep the previous hardware
// address in their caches for minutes (RFC 5227, section 3).
func (t *task) announce(ip netip.Addr, at *net.Interface) error {
	if len(at.HardwareAddr) != 6 {
		return nil // The interface is not Ethernet, so no ARP announcement is needed.
	}
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return t.fail(1, "cannot announce %s: %v", ip, err)
	}
	defer unix.Close(fd)
	frame := gratuitous(ip, at.HardwareAddr)
	for n := range announcements {
		if err := unix.Sendto(fd, frame, 0, &unix.SockaddrLinklayer{Ifindex: at.Index, Protocol: htons(unix.ETH_P_ARP)}); err != nil {
			return t.fail(1, "cannot announce %s on %s: %v", ip, at.Name, err)
		}
		if n+1 < announcements {
			if err := wait.Sleep(t.ctx, announceEvery); err != nil {
				return t.fail(1, "%v", err)
			}
		}
	}
	return nil
}

// gratuitous returns the Ethernet frame of a broadcast ARP request for the sender's own address.
func gratuitous(ip netip.Addr, mac net.HardwareAddr) []byte {
	var b bytes.Buffer
	b.Write([]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff})
	b.Write(mac)
	_ = binary.Write(&b, binary.BigEndian, []uint16{unix.ETH_P_ARP, 1, unix.ETH_P_IP, 6<<8 | 4, 1})
	b.Write(mac)
	b.Write(ip.AsSlice())
	b.Write(make([]byte, 6))
	b.Write(ip.AsSlice())
	return b.Bytes()
}

func htons(n uint16) uint16 { return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, n)) }

func (t *task) sleep(seconds int) error {
	if err := wait.Sleep(t.ctx, time.Duration(seconds)*time.Second); err != nil {
		return t.fail(1, "%v", err)
	}
	return nil
}
