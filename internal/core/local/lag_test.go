package local

import (
	"slices"
	"testing"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// After a pause, only a heartbeat that the node sent afterwards shows that it has read its backlog.
func TestStartWaitsForTheBacklog(t *testing.T) {
	r := newRig(t, 3, 0)
	r.view(nil, 1, 2, 3)
	r.pass(time.Minute)
	c := r.cores[1]
	heartbeat := func() cluster.Delivery {
		c.begin(r.now)
		c.heartbeat()
		return cluster.Delivery{Message: &cluster.Message{From: 1, Data: c.end()[0].(Send).Data}}
	}
	starts := func(e Effect) bool {
		task, ok := e.(*Task)
		if ok {
			_, ok = task.Action.(rgmanager.Start)
		}
		return ok
	}
	before := heartbeat()
	r.now = r.now.Add(maxLag + time.Second)
	c.begin(r.now)
	if c.execute(rgmanager.Start{On: 1, Service: "vm:a"}); slices.ContainsFunc(c.end(), starts) {
		t.Fatal("the start begins at once")
	}
	if slices.ContainsFunc(c.Deliver(r.now, before), starts) {
		t.Fatal("a heartbeat from before the pause releases the start")
	}
	if !slices.ContainsFunc(c.Deliver(r.now, heartbeat()), starts) {
		t.Error("a new heartbeat does not release the start")
	}
}
