package netlink

import (
	"math/rand/v2"
	"testing"
)

func TestDamagedNetlinkAttributes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 20000 {
		b := make([]byte, random.IntN(40))
		for i := range b {
			b[i] = byte(random.IntN(12) * ((i + 1) % 2))
		}
		if value := netlinkAttribute(b, 3); len(value) > max(0, len(b)-4) {
			t.Fatalf("%x has the attribute %x", b, value)
		}
	}
}
