package drbd

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
)

func TestRemoteAddresses(t *testing.T) {
	formats := []string{
		"resource a {\n    _remote_host {\n        address\t\t\t%s %s;\n    }\n    _this_host {\n        address\t\t\tipv4 192.0.2.1:7788;\n    }\n}\n",
		"connection {\n    path {\n        _this_host ipv4 192.0.2.1:7788;\n        _remote_host %s %s;\n    }\n}\n",
	}
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		var text string
		var want []netip.Addr
		for range r.IntN(5) {
			family, address := "ipv4", netip.AddrFrom4([4]byte{198, 51, 100, byte(r.IntN(3))})
			if r.IntN(3) == 0 {
				family, address = "ipv6", netip.MustParseAddr(fmt.Sprint("fd00::", r.IntN(3)))
			}
			text += fmt.Sprintf(formats[r.IntN(2)], family, netip.AddrPortFrom(address, uint16(7000+r.IntN(999))))
			if !slices.Contains(want, address) {
				want = append(want, address)
			}
		}
		if got := remoteAddresses(text); !slices.Equal(got, want) {
			t.Fatalf("seed %d: %v; want %v from\n%s", seed, got, want, text)
		}
		if got := remoteAddresses(text[:r.IntN(len(text)+1)]); !slices.Equal(got, want[:len(got)]) {
			t.Fatalf("seed %d: a truncated text gives %v; want a prefix of %v", seed, got, want)
		}
	}
}
