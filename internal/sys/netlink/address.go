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
	address, invalid := netip.ParseAddr(ip)
	dump, unread := syscall.NetlinkRIB(unix.RTM_GETADDR, unix.AF_UNSPEC)
	messages, damaged := syscall.ParseNetlinkMessage(dump)
	if errors.Join(invalid, unread, damaged) != nil {
		return -1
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
			return int64(created) + 1
		}
	}
	return 0
}
