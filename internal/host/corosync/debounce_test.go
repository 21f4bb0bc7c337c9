package corosync

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestLasting(t *testing.T) {
	const timeout = 10 * time.Second
	for name, tc := range map[string]struct{ reported, want []quorumState }{
		"a loss that is taken back":          {[]quorumState{no(8), yes(8), no(8), yes(8)}, nil},
		"a loss that lasts":                  {[]quorumState{no(8), {}, yes(8)}, []quorumState{no(8), yes(8)}},
		"the next ring is quorate":           {[]quorumState{no(8), yes(12)}, []quorumState{yes(12)}},
		"the next ring loses its quorum too": {[]quorumState{no(8), no(12), {}}, []quorumState{no(12)}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var got []quorumState
				in := make(chan quorumState)
				go func() {
					defer close(in)
					for _, v := range tc.reported {
						if v == (quorumState{}) {
							time.Sleep(timeout + time.Second)
							continue
						}
						in <- v
					}
				}()
				debounceQuorumLoss(in, timeout, func(v quorumState) { got = append(got, v) })
				if diff := cmp.Diff(tc.want, got, cmp.AllowUnexported(quorumState{})); diff != "" {
					t.Errorf("handed on (-want +got):\n%s", diff)
				}
			})
		})
	}
}
