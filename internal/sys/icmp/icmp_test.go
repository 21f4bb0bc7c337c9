package icmp

import (
	"context"
	"net"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// The test runs in a network namespace of its own.
func TestPingAndGateways(t *testing.T) {
	prereq.System(t)
	prereq.Programs(t, "unshare", "ip")
	if os.Getenv("ICMP_TEST") == "" {
		const script = `set -e; ip link set lo up; ip link add v0 type veth peer name v1; ip link set v0 up; ip link set v1 up
			ip address add 192.0.2.1/24 dev v0; ip route add default via 192.0.2.9; ip route add 198.51.100.0/24 via 192.0.2.8
			ICMP_TEST=1 exec "$0" -test.run '^TestPingAndGateways$'`
		if out, err := exec.Command("unshare", "--net", "sh", "-c", script, os.Args[0]).CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
		return
	}
	gateway := net.ParseIP("192.0.2.9")
	if got := Gateways(); !slices.EqualFunc(got, []net.IP{gateway}, net.IP.Equal) {
		t.Errorf("Gateways = %v", got)
	}
	answering := []net.IP{net.ParseIP("192.0.2.1")}
	if _, err := os.Stat("/proc/net/if_inet6"); err == nil {
		answering = append(answering, net.IPv6loopback)
	}
	for _, ip := range answering {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		if err := Ping(ctx, ip); err != nil {
			t.Errorf("Ping(%v) = %v", ip, err)
		}
		cancel()
	}
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if Ping(ctx, gateway) == nil {
		t.Error("a host that does not exist has answered")
	}
}
