package daemon_test

import (
	"testing"
	"time"

	"fangnetz/internal/testing/daemontest"
)

func TestMigrationIsAbortedOnlyForAnOutage(t *testing.T) {
	for _, tc := range []struct {
		fault   string
		aborted bool
	}{
		{hungStorage, true},
		{"", false},
		{"no secret", false},
	} {
		withFaults(t, func(t *testing.T, c *daemontest.Cluster, faults *readinessFaults) {
			faults.set(2, tc.fault)
			c.Node(2).RecheckVM("vm:a")
			c.Pass(35 * time.Second)
			if err := c.Node(1).RecheckMigration(t.Context(), "vm:a", "node2", "<domain/>"); (err != nil) != tc.aborted {
				t.Errorf("%+v: %v", tc, err)
			}
		})
	}
}
