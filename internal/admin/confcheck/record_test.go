package confcheck

import (
	"context"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

// The findings tell what will happen to an added VM that the cluster still has a record of.
func TestAddedVMWithRecord(t *testing.T) {
	h := ThisHost(t.TempDir())
	h.Resources, h.Fence.Path = t.TempDir(), t.TempDir()
	h.Resolve = func(context.Context, string) ([]string, error) { return []string{"192.0.2.1"}, nil }
	h.Defined = func(context.Context, string) (bool, error) { return false, nil }
	next := document(t, "2", `</service><vm name="stale"/><vm name="kept"/><service name="t">`)
	st := &cluster.Status{KeptRecords: map[string]cluster.NodeID{"vm:stale": 7, "vm:kept": 0}}
	findings, effects := h.Check(t.Context(), Proposal{Next: next, Active: document(t, "1", ""), Status: st})
	got := findings.Error() + effects.Error()
	for _, want := range []string{
		"vm:stale may have changed on node7", "cmand record restore vm:stale current",
		"waits until you disable and enable it",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the result lacks %q:\n%s", want, got)
		}
	}
	if strings.Contains(got, "vm:stale is not defined") || strings.Contains(got, "check the name") {
		t.Errorf("a VM with a record counts as unknown:\n%s", got)
	}
}
