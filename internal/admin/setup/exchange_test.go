package setup

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"fangnetz/internal/sys/wait"
)

// listen returns a socket on a loopback address of its own.
func listen(t *testing.T, address string) (*net.UDPConn, netip.AddrPort) {
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.ParseIP(address)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn, conn.LocalAddr().(*net.UDPAddr).AddrPort()
}

func TestExchange(t *testing.T) {
	first, a := listen(t, "127.0.53.1")
	second, b := listen(t, "127.0.53.2")
	if got := (Exchange{Self: "a", Own: a, Expect: []string{"b"}}).run(t.Context()); len(got.Problems) != 1 {
		t.Errorf("a port that is in use gives %+v", got)
	}
	first.Close()
	second.Close()

	type targets = map[string]netip.AddrPort
	for i, got := range wait.Map([]Exchange{
		{"a", a, targets{"b": b}, []string{"b", "member"}},
		{"b", b, targets{"a": a}, []string{"a", "member"}},
		{"member", netip.AddrPortFrom(a.Addr(), 0), targets{"a": a, "b": b}, nil},
	}, 3, func(e Exchange) Answer { return e.run(t.Context()) }) {
		if len(got.Problems)+len(got.Unreachable) > 0 {
			t.Errorf("host %d answers %+v", i, got)
		}
	}

	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if got := (Exchange{Self: "a", Own: a, Expect: []string{"b"}}).run(ctx); !slices.Equal(got.Unreachable, []string{"b"}) {
		t.Errorf("without a sender, the answer is %+v", got)
	}
}

func TestLoopbackNamesSuitOnlyASingleNode(t *testing.T) {
	for problems, names := range map[int][]string{0: {"127.0.1.1"}, 1: {"127.0.1.1", "192.0.2.1"}} {
		a := Answer{Addresses: map[string]netip.Addr{}}
		if a.resolve(t.Context(), names); len(a.Problems) != problems || len(a.Addresses) != 1 {
			t.Errorf("%q give %+v", names, a)
		}
	}
}
