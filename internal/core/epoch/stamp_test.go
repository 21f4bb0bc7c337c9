package epoch

import "testing"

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
