package epoch

import "testing"

// Node 2 is lost and not yet fenced when node 1 restarts. In another ring, node 2 may have run alone meanwhile.
func TestRestartInTheSameRingNeedsNoProof(t *testing.T) {
	eachPair(t, func(t *testing.T, p pair) {
		p = p.after("toggle2", "store")
		for _, newRings := range []uint64{0, 1} {
			v, restarted := p.view(), Tracker{Epochs: p.hosts[0].epochs}
			v.Quorate, v.Ring.Seq = false, v.Ring.Seq+newRings
			want := newRings == 0 && v.ProvesByRoster()
			if got := restarted.Prove(v, restarted.Latest()); (got == Current) != want {
				t.Errorf("after %d new rings, the roster %v gives the verdict %v", newRings, restarted.Roster, got)
			}
		}
	})
}
