package daemon

import "testing"

func TestAgreedSize(t *testing.T) {
	for name, c := range map[string]struct {
		seen []seenSize
		away bool
		want int64
	}{
		"all nodes agree":                 {[]seenSize{{1, false}, {1, false}}, false, 1},
		"one node sees more":              {[]seenSize{{1, true}, {1, true}, {2, false}}, false, 0},
		"the survivor has rescanned":      {[]seenSize{{1, true}}, true, 1},
		"the survivors cannot rescan":     {[]seenSize{{1, false}, {1, false}}, true, 0},
		"a node with the last release":    {[]seenSize{{}, {1, true}}, false, 1},
		"a silent node may see more":      {[]seenSize{{}, {1, false}}, false, 0},
		"no node finds the volume in LVM": {[]seenSize{{0, true}, {0, true}}, false, 0},
	} {
		if got := agreedSize(c.seen, c.away); got != c.want {
			t.Errorf("%s: agreedSize = %d; want %d", name, got, c.want)
		}
	}
}
