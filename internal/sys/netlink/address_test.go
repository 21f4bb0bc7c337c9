package netlink

import (
	"testing"
)

// TestMirrorAddress removes and adds a real address.
func TestAddressID(t *testing.T) {
	for address, present := range map[string]bool{"127.0.0.1": true, "203.0.113.77": false, "2001:db8::77": false} {
		first, second := AddressID(address), AddressID(address)
		if first < 0 || (first != 0) != present || second != first {
			t.Errorf("AddressID(%s) = %d, and then %d; want a steady ID: %t", address, first, second, present)
		}
	}
}
