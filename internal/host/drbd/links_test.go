package drbd

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/sys/wait"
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

func TestOnlyTheLostPeerIsPinged(t *testing.T) {
	connection := func(peer, address string) string {
		return fmt.Sprintf("    connection {\n        path {\n            _remote_host ipv4 %s:7788;\n        }\n        net {\n            _name \"%s\";\n        }\n    }\n", address, peer)
	}
	settings := "resource \"web\" {\n" + connection("node2", "192.0.2.2") + connection("offsite", "198.51.100.1") + "}\n" +
		"resource backup {\n    _remote_host {\n        address ipv4 198.51.100.2:7789;\n    }\n}\n" +
		"resource db {\n    _remote_host {\n        address ipv4 192.0.2.12:7790;\n    }\n}\n"
	devices := []Device{
		{Resource: "web", Peers: []Peer{{Name: "node2", Connection: "Connected"}, {Name: "offsite", Connection: "Connected"}}},
		{Resource: "db", Peers: []Peer{{Name: "peer", Connection: "Connected"}}},
	}
	if got := fmt.Sprint(remoteAddresses(connectionsTo(settings, devices, "node2.example.com"))); got != "[192.0.2.2 192.0.2.12]" {
		t.Errorf("the addresses are %s", got)
	}
}

func TestSlowAndLostPings(t *testing.T) {
	const lost = time.Hour
	for _, c := range []struct {
		delays [pings]time.Duration
		want   bool
	}{
		{[...]time.Duration{1500 * time.Millisecond, lost, lost}, true},
		{[...]time.Duration{lost, lost, 0}, true},
		{[...]time.Duration{lost, lost, lost}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var sent atomic.Int32
			ping := func(ctx context.Context, _ net.IP) error { return wait.Sleep(ctx, c.delays[sent.Add(1)-1]) }
			if got := answersPing(t.Context(), netip.MustParseAddr("192.0.2.2"), ping); got != c.want {
				t.Errorf("replies after %v: %v; want %v", c.delays, got, c.want)
			}
		})
	}
}
