package rgmanager

import (
	"fmt"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestFirstStartOfASavedVM(t *testing.T) {
	type images = map[cluster.NodeID]cluster.SavedMemory
	current := images{2: cluster.MemoryCurrent}
	for name, c := range map[string]struct {
		protocol      int
		vm            string
		images        images
		failure, want string
	}{
		"on the chosen node": {NewestProtocol, "vm:a", images{1: cluster.MemoryCurrent}, "", "resume on 1;"},
		"on another node":    {NewestProtocol, "vm:a", current, "", "resume on 2;"},
		"the resume fails":   {NewestProtocol, "vm:a", current, "no bridge", "resume on 2;"},
		"outside the domain": {NewestProtocol, "vm:pinned", current, "", ""},
		"unproven":           {NewestProtocol, "vm:a", images{1: cluster.MemoryUnproven}, "", ""},
		"outdated":           {NewestProtocol, "vm:a", images{2: cluster.MemoryOutdated}, "", "boot on 1;"},
		"two images":         {NewestProtocol, "vm:a", images{1: cluster.MemoryCurrent, 2: cluster.MemoryCurrent}, "", ""},
		"beside old images":  {NewestProtocol, "vm:a", images{1: cluster.MemoryOutdated, 2: cluster.MemoryCurrent, 3: cluster.MemoryOutdated}, "", "resume on 2;"},
	} {
		m, got := members(t, c.protocol, ""), ""
		for pending := m.Step(Request{ID: "r", From: 1, Verb: cluster.Enable, Service: c.vm}); len(pending) > 0; pending = pending[1:] {
			switch a := pending[0].(type) {
			case Find:
				pending = append(pending, m.Step(Found{Node: a.On, Services: []FindResult{{Op: a.Services[0].Op, Saved: c.images[a.On]}}})...)
			case Start:
				got += fmt.Sprintf("%s on %d;", map[bool]string{true: "resume", false: "boot"}[a.Resumes], a.On)
				pending = append(pending, m.Step(Done{Op: a.Op, Node: a.On, Error: c.failure, Unstarted: c.failure != ""})...)
			}
		}
		if _, err := m.CheckInvariants(1); got != c.want || err != nil || m.Services[c.vm].Job != nil {
			t.Errorf("%s: %q, %v; want %q", name, got, err, c.want)
		}
	}
}
