package rgmanager

import (
	"testing"
	"time"

	"fangnetz/internal/model/conf"
)

// The migrations before fault_fencing have a time limit only if cluster.conf sets one.
func TestEvacuationBeforeFaultFencing(t *testing.T) {
	evicting := &node{State: ready, PendingEviction: &pendingEviction{}, Policy: conf.ShutdownMigrate, Until: 300_000}
	for _, tc := range []struct {
		set  bool
		want time.Duration
	}{{false, 0}, {true, 5 * time.Minute}} {
		m := &Manager{conf: &conf.Config{ShutdownTimeoutSet: tc.set}}
		if got := m.evacuationLimit(evicting); got != tc.want {
			t.Errorf("%+v: the limit is %v", tc, got)
		}
	}
}
