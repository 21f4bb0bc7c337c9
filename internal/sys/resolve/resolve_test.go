package resolve

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

func TestListed(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	others := []string{"", "# 10.9.9.9 node1", "10.9.9.9 node10 node1.example.com # node1", "node1 node1", "10.9.9.9", "999.1.1.1 node1"}
	for range 200 {
		var hosts strings.Builder
		var want []netip.Addr
		for i := range r.IntN(6) {
			if r.IntN(2) == 0 {
				fmt.Fprintln(&hosts, others[r.IntN(len(others))])
				continue
			}
			a := netip.MustParseAddr(fmt.Sprintf([]string{"10.0.0.%d", "fd00::%d"}[r.IntN(2)], i+1))
			fmt.Fprintf(&hosts, []string{"%s node1\n", " %s\thost1 NODE1#alias\r\n"}[r.IntN(2)], a)
			want = append(want, a)
		}
		if got := addressesOf(hosts.String(), "node1"); !slices.Equal(got, want) {
			t.Fatalf("%q gives %v; want %v", hosts.String(), got, want)
		}
		if got := Listed(hosts.String(), "node1"); got != (len(want) > 0) {
			t.Fatalf("%q lists node1: %t", hosts.String(), got)
		}
		first := netip.MustParseAddr("10.0.0.1")
		if got := Listed(hosts.String()+"# 10.0.0.1 node1\n", "10.0.0.1"); got != slices.Contains(want, first) {
			t.Fatalf("%q lists %v: %t", hosts.String(), first, got)
		}
	}
}
