package netlink

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// AddressID returns a number that changes each time this host gets an address, or 0 while nothing can bind to it.
// It returns -1 if that is unknown.
func AddressID(ip string) int64 {
	_, id := findAddress(ip)
	return id
}

// WithAddress returns the link that has a usable address.
func (all Links) WithAddress(ip string) (Link, bool) {
	index, _ := findAddress(ip)
	i := slices.IndexFunc(all, func(l Link) bool { return l.Index == index })
	if i < 0 {
		return Link{}, false
	}
	return all[i], true
}

// findAddress returns the index of the link that has an address, or 0, and the result of AddressID.
func findAddress(ip string) (index int, id int64) {
	address, invalid := netip.ParseAddr(ip)
	dump, unread := syscall.NetlinkRIB(unix.RTM_GETADDR, unix.AF_UNSPEC)
	messages, damaged := syscall.ParseNetlinkMessage(dump)
	if errors.Join(invalid, unread, damaged) != nil {
		return 0, -1
	}
	for _, m := range messages {
		if m.Header.Type != unix.RTM_NEWADDR || len(m.Data) < unix.SizeofIfAddrmsg {
			continue
		}
		flags, attributes := m.Data[2], m.Data[unix.SizeofIfAddrmsg:]
		local := netlinkAttribute(attributes, unix.IFA_LOCAL)
		if local == nil { // IPv6 has it only on a point-to-point link
			local = netlinkAttribute(attributes, unix.IFA_ADDRESS)
		}
		times := netlinkAttribute(attributes, unix.IFA_CACHEINFO)
		usable := flags&unix.IFA_F_TENTATIVE == 0 && len(times) >= unix.SizeofIfaCacheinfo
		if usable && slices.Equal(local, address.AsSlice()) {
			created := binary.NativeEndian.Uint32(times[8:]) // in hundredths of a second since the boot
			return int(binary.NativeEndian.Uint32(m.Data[4:])), int64(created) + 1
		}
	}
	return 0, 0
}

// Neighbours returns the raw hardware addresses in the tables of ARP and IPv6, by the index of the link.
func Neighbours() (map[int][]string, error) {
	dump, unread := syscall.NetlinkRIB(unix.RTM_GETNEIGH, unix.AF_UNSPEC)
	messages, damaged := syscall.ParseNetlinkMessage(dump)
	all := map[int][]string{}
	for _, m := range messages {
		if m.Header.Type != unix.RTM_NEWNEIGH || len(m.Data) < unix.SizeofNdMsg {
			continue
		}
		index, state := int(binary.NativeEndian.Uint32(m.Data[4:])), binary.NativeEndian.Uint16(m.Data[8:])
		address := netlinkAttribute(m.Data[unix.SizeofNdMsg:], unix.NDA_LLADDR)
		if address != nil && state&unix.NUD_NOARP == 0 { // multicast and broadcast addresses have that state
			all[index] = append(all[index], string(address))
		}
	}
	return all, errors.Join(unread, damaged)
}
