package setup

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"testing"

	"fangnetz/internal/sys/netlink"
)

func TestParseNetworks(t *testing.T) {
	const list = "2: eth0    inet 192.0.2.11/24 brd 192.0.2.255 scope global eth0\\       valid_lft forever\n" +
		"2: eth0    inet 203.0.113.11/24 scope global eth0\\       valid_lft forever\n" +
		"3: eth1    inet 198.51.100.11/25 scope global eth1\\       valid_lft forever\n" +
		"3: eth1    inet6 2001:db8::11/64 scope global \\       valid_lft forever\n" +
		"4: eth2    inet 198.51.100.211/25 scope global dynamic eth2\\       valid_lft 300sec\n"
	links := netlink.Links{{Name: "eth0", Up: true, Carrier: true}, {Name: "eth1", Up: true, Carrier: true}, {Name: "eth2", Up: true, Carrier: true}}
	own := netip.MustParseAddr("192.0.2.11")
	const want = "[{203.0.113.11/24 both links would use eth0 false false} {198.51.100.11/25  false false} {198.51.100.211/25 198.51.100.211 is a dynamic address false false}]"
	if got := fmt.Sprint(parseNetworks(list, links, own)); got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
	for seed := range uint64(500) {
		r, damaged := rand.New(rand.NewPCG(seed, 0)), []byte(list)
		for range r.IntN(6) {
			damaged[r.IntN(len(damaged))] = " \n/.0x"[r.IntN(6)]
		}
		for _, n := range parseNetworks(string(damaged[:r.IntN(len(damaged))]), links, own) {
			if !n.Address.Addr().Is4() || n.Address.Contains(own) {
				t.Fatalf("seed %d: %v is no other network", seed, n)
			}
		}
	}
}
