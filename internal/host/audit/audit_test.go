package audit

import (
	"net/netip"
	"strings"
	"testing"
)

func TestMixes(t *testing.T) {
	attached := []netip.Prefix{netip.MustParsePrefix("10.0.1.0/24"), netip.MustParsePrefix("10.0.2.0/24")}
	for text, want := range map[string]bool{"10.0.1.2": false, "10.0.2.2": true, "10.0.3.2": false, "10.0.2.2 10.0.1.2": false, "": false} {
		var other []netip.Addr
		for _, word := range strings.Fields(text) {
			other = append(other, netip.MustParseAddr(word))
		}
		if _, _, got := mixes(attached, []netip.Addr{netip.MustParseAddr("10.0.1.1")}, other); got != want {
			t.Errorf("mixes(%q) = %v", text, got)
		}
	}
}
