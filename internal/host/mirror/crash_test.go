package mirror_test

import (
	"fmt"
	"testing"
	"testing/synctest"
)

// TestCrashAtEachStep kills cmand before and after each DRBD command and each change of a file, on either node.
func TestCrashAtEachStep(t *testing.T) {
	for name, c := range map[string]struct{ before, operation string }{
		"boot":                      {"0 cut 1; 0 cut 2", "10 up 1; 0 up 2"},
		"boot without the address":  {"0 cut 2; 0 address-off 2", "10 up 2; 20 address-on 2"},
		"migration":                 {"0 up 1", "0 migrate 1"},
		"lost link":                 {"0 up 1", "0 cable-out 1; 40 cut 1"},
		"lost link in a migration":  {"0 migrate 1", "3 cable-out 1"},
		"failover":                  {"0 cut 1", "20 up 1"},
		"boot beside a failed disk": {"0 cut 2; 20 disk-fails 1; 0 stop 1", "5 up 2"},
	} {
		t.Run(name, func(t *testing.T) {
			kills := 0
			for id := 1; id <= 2; id++ {
				for point, reached := 1, true; reached; point++ {
					schedule := fmt.Sprintf("%s; 0 %s%d %d; %s", c.before, crashVerb, point, id, c.operation)
					synctest.Test(t, func(t *testing.T) {
						p := withPair(t, 0, schedule)
						report(t, 0, schedule, p.Failure())
						reached, kills = p.crashes > 0, kills+p.crashes
					})
				}
			}
			if kills < 4 {
				t.Errorf("cmand was killed %d times; want at least 4", kills)
			}
		})
	}
}
