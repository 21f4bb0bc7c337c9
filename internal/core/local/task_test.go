package local

import (
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/core/rgmanager"
)

// TestAgentThatWasEnded has a fencing end without an event, as one does that
// was cancelled: the cluster must hear that it is not under way any more.
func TestAgentThatWasEnded(t *testing.T) {
	c := NewCore(Self{Node: 1, RunID: "boot"}, `<cluster name="c" config_version="1"><clusternodes>`+
		`<clusternode name="node1" nodeid="1"/><clusternode name="node2" nodeid="2"/></clusternodes></cluster>`, nil, time.Now())
	for _, stopped := range []bool{false, true} { // by a StopFencing
		told, task := false, &Task{Action: rgmanager.Fence{On: 1, Victim: 2}}
		if !stopped {
			c.fencing[rgmanager.Op{}] = task
		}
		for _, e := range c.Ended(time.Now(), task, nil) {
			s, ok := e.(Send)
			told = told || ok && strings.Contains(string(s.Data), "the fence agent was aborted")
		}
		if told == stopped {
			t.Errorf("stopped %v: told %v", stopped, told)
		}
	}
}

// TestProbeWaits has a node asked what it runs while it starts something: the answer would
// be out of date at once.
func TestProbeWaits(t *testing.T) {
	c := NewCore(Self{Node: 1, RunID: "boot"}, `<cluster name="c" config_version="1"><clusternodes>`+
		`<clusternode name="node1" nodeid="1"/></clusternodes><rm><vm name="a"/></rm></cluster>`, nil, time.Now())
	asked := func(effects []Effect) bool {
		return slices.ContainsFunc(effects, func(e Effect) bool {
			t, ok := e.(*Task)
			if !ok {
				return false
			}
			_, ok = t.Action.(rgmanager.Probe)
			return ok
		})
	}
	c.execute(rgmanager.Start{On: 1, Service: "vm:a"})
	start := c.effects[0].(*Task)
	c.execute(rgmanager.Probe{On: 1})
	if asked(c.effects) {
		t.Error("it is asked during the start")
	}
	if !asked(c.Ended(time.Now(), start, rgmanager.Done{})) {
		t.Error("it is not asked after the start")
	}
}

// A fencing that waits for a slow disk must not begin after the manager has canceled it.
func TestCanceledFencingDoesNotBegin(t *testing.T) {
	c := NewCore(Self{Node: 1, RunID: "boot"}, bigConfig(2, 0, 1), nil, time.Now())
	fences := func(e Effect) bool {
		t, ok := e.(*Task)
		return ok && t.Action == rgmanager.Fence{On: 1, Victim: 2}
	}
	c.persist(Persist{On: 1})
	write := c.effects[0].(*Task)
	c.execute(rgmanager.Fence{On: 1, Victim: 2})
	if !slices.ContainsFunc(c.deferred, fences) {
		t.Fatal("the fencing does not wait for the write")
	}
	c.execute(rgmanager.StopFencing{On: 1})
	if slices.ContainsFunc(c.Ended(time.Now(), write, rgmanager.Done{}), fences) {
		t.Error("the fence agent starts after the write")
	}
}

// The canceled shutdown fails, but only the hard stop that replaces it has a result.
func TestReplacedStopIsNoFailure(t *testing.T) {
	c := NewCore(Self{Node: 1, RunID: "boot"}, bigConfig(2, 1, 1), nil, time.Now())
	reports := func(e Effect) bool {
		s, ok := e.(Send)
		return ok && strings.Contains(string(s.Data), "interrupted")
	}
	c.execute(rgmanager.Stop{On: 1, Service: "vm:m0000"})
	c.execute(rgmanager.Stop{On: 1, Service: "vm:m0000", Hard: true})
	for i, stop := range slices.Clone(c.work["vm:m0000"]) {
		if got := slices.ContainsFunc(c.Ended(time.Now(), stop, rgmanager.Done{Error: "interrupted"}), reports); got != (i == 1) {
			t.Errorf("the failure of stop %d is reported: %v", i, got)
		}
	}
}
