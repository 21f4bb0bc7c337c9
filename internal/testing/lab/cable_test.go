package lab

import (
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestCableOutlastsFaults plays the faults that must restart no guest of a pair with a direct cable.
func TestCableOutlastsFaults(t *testing.T) {
	prereq.Long(t)
	p := newCablePair(t)
	p.harmless(t, "the cable", func(t *testing.T) {
		p.setCable(t, false)
		awaitMatch(t, p.host2, "cluster link 1 to host1", "clustat", "--check")
		p.setCable(t, true)
	})
	p.harmless(t, "the switch", func(t *testing.T) { p.rebootSwitch(t, 10*time.Second, time.Second) })
	p.harmless(t, "all links", func(t *testing.T) {
		p.setAllLinks(t, false, p.host2)
		time.Sleep(5 * time.Second)
		p.setAllLinks(t, true, p.host2)
	})
}
