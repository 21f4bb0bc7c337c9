package epoch

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

// A stamp from an earlier cluster would hide the changes that a node of this quorum misses.
func TestQuorumOvertakesAHigherStamp(t *testing.T) {
	eachPair(t, func(t *testing.T, start pair) {
		p := start.after("toggle2", "change")
		if p.conf.QuorumDisk == nil {
			return
		}
		earlier := cluster.EpochStamp{Epoch: p.tracker.Latest() + 10}
		p.tracker.DiskRead(p.view(), p.ring, earlier)
		if needed := p.tracker.EpochStamp().Needed(); needed <= earlier.Epoch || p.tracker.Durable(p.view()) {
			t.Errorf("after reading epoch %d, the quorum demands epoch %d, and Durable = %t; want a higher epoch that is yet to be stamped",
				earlier.Epoch, needed, p.tracker.Durable(p.view()))
		}
	})
}

// The stamp never demands a serial that an up-to-date node has not confirmed. Node 2 has confirmed the lower one.
func TestStoredSerial(t *testing.T) {
	eachPair(t, func(t *testing.T, start pair) {
		for _, tt := range []struct {
			moves []string
			want  int64
		}{
			{nil, 7},
			{[]string{"toggle2", "fence", "stamp"}, 7},
			{[]string{"toggle2", "change", "store"}, 7},
			{[]string{"toggle2", "change", "stamp"}, 8},
			{[]string{"toggle2", "toggle1"}, 0},
		} {
			p := start.after(tt.moves...)
			v := p.view()
			v.Serial, v.Nodes[0].Serial, v.Nodes[1].Serial = 9, 8, 7
			if p.conf.QuorumDisk == nil {
				tt.want = 0
			}
			if got := p.tracker.StoredSerial(v); got != tt.want {
				t.Errorf("StoredSerial after %v = %d; want %d", tt.moves, got, tt.want)
			}
		}
	})
}
