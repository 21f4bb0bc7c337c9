package daemon_test

import (
	"testing"
	"time"
)

// The outlet is unproven, so its success counts only at the node's deadline.
func TestSuccessfulFencingEndsItsEarlierFailure(t *testing.T) {
	withOutlets(t, func(t *testing.T, o *outlets, _ string) {
		o.World.Break(2, true)
		o.PowerOff(2)
		o.Pass(6 * time.Second)
		st, _ := o.Node(1).Status(t.Context())
		if len(st.Fencing) != 1 || st.Fencing[0].Cause() == "" {
			t.Fatalf("no attempt has failed; the fencing queue is %+v", st.Fencing)
		}
		o.World.Break(2, false)
		o.Pass(9 * time.Second)
		st, _ = o.Node(1).Status(t.Context())
		if len(st.Fencing) != 1 || st.Fencing[0].Wait == nil || st.Fencing[0].Cause() != "" || st.Fencing[0].Attempts > 0 {
			t.Errorf("the fencing queue is %+v; want a wait without a failure", st.Fencing)
		}
	})
}
