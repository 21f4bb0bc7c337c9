package netlink

import (
	"net/netip"
	"testing"
)

// TestMirror removes and adds a real address.
func TestAddressID(t *testing.T) {
	for address, present := range map[string]bool{"127.0.0.1": true, "203.0.113.77": false, "2001:db8::77": false} {
		first, err := AddressID(netip.MustParseAddr(address))
		second, _ := AddressID(netip.MustParseAddr(address))
		if err != nil || (first != 0) != present || second != first {
			t.Errorf("AddressID(%s) = %d, %v, and then %d; want a steady ID: %t", address, first, err, second, present)
		}
	}
}
