// Package icmp pings a host, and finds the default gateways. Ping needs CAP_NET_RAW.
package icmp

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"net"
	"syscall"
	"time"
)

// Ping sends one echo request, and waits for its reply until ctx ends.
func Ping(ctx context.Context, ip net.IP) error {
	network, request, reply := "ip4:1", byte(8), byte(0)
	if ip.To4() == nil {
		network, request, reply = "ip6:58", 128, 129
	}
	conn, err := net.DialIP(network, nil, &net.IPAddr{IP: ip})
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	sent := make([]byte, 16) // type, code and checksum; then a random identifier, sequence number and payload
	sent[0] = request
	rand.Read(sent[4:])
	binary.BigEndian.PutUint16(sent[2:], checksum(sent)) // for IPv6, the kernel replaces it
	if _, err := conn.Write(sent); err != nil {
		return err
	}
	for got := make([]byte, 128); ; {
		n, _, err := conn.ReadFrom(got) // unlike Read, it removes the IPv4 header
		if err != nil {
			return err
		}
		if n == len(sent) && got[0] == reply && bytes.Equal(got[4:n], sent[4:]) {
			return nil
		}
	}
}

// checksum is the Internet checksum (RFC 1071) of a message of even length.
func checksum(message []byte) uint16 {
	var sum uint32
	for i := 0; i < len(message); i += 2 {
		sum += uint32(binary.BigEndian.Uint16(message[i:]))
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}

// Gateways returns the next hops of the default routes, except link-local ones. It returns none after an error.
func Gateways() (gateways []net.IP) {
	table, _ := syscall.NetlinkRIB(syscall.RTM_GETROUTE, syscall.AF_UNSPEC)
	routes, _ := syscall.ParseNetlinkMessage(table)
	for _, route := range routes {
		const prefixLength = 1 // offset of rtm_dst_len in struct rtmsg
		if route.Header.Type != syscall.RTM_NEWROUTE || route.Data[prefixLength] != 0 {
			continue
		}
		attrs, _ := syscall.ParseNetlinkRouteAttr(&route)
		for _, a := range attrs {
			if ip := net.IP(a.Value); a.Attr.Type == syscall.RTA_GATEWAY && ip.IsGlobalUnicast() {
				gateways = append(gateways, ip)
			}
		}
	}
	return gateways
}
