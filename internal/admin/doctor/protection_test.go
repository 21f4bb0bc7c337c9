package doctor

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestProtectionFindings(t *testing.T) {
	st := cluster.Status{Quorate: true,
		Members:    []cluster.Member{{Name: "n1", ID: 1, Capacity: &cluster.Capacity{Usable: 1024, Allocated: cluster.Size{Memory: 1536}}}},
		Services:   []cluster.Service{{Name: "vm:huge", State: cluster.Disabled, Size: cluster.Size{Memory: 1 << 20}}},
		Violations: []cluster.Violation{{Group: "dns", Node: 1, Services: []string{"vm:a", "vm:b"}}}}
	got := fmt.Sprint(Protection(t.Context(), st, func(context.Context) (cluster.Protection, error) {
		return cluster.Protection{}, context.DeadlineExceeded
	}))
	for _, want := range []string{"cannot compute", "vm:huge fits on no node: it needs 1024 GiB", "the VMs have 1.5 GiB and 1 GiB is usable", "group dns is violated"} {
		if !strings.Contains(got, want) {
			t.Errorf("missing %q in %s", want, got)
		}
	}
}
