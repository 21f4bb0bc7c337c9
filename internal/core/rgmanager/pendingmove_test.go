package rgmanager

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"fangnetz/internal/model/cluster"
)

func TestPendingMove(t *testing.T) {
	m := large(t, 2, 1)
	name := m.order[0].name
	request := func(verb cluster.Verb, service string, target cluster.NodeID) []Migrate {
		return actionsOf[Migrate](m.Step(Request{From: 1, Verb: verb, Service: service, Target: target}))
	}
	want := func(when string, want *cluster.PendingMove) {
		t.Helper()
		if diff := cmp.Diff(want, m.Status(1).Services[0].PendingMove); diff != "" {
			t.Errorf("%s (-want +got):\n%s", when, diff)
		}
	}
	finish := func(moves []Migrate, failure string) {
		t.Helper()
		if len(moves) != 1 {
			t.Fatalf("the request orders %v; want one migration", moves)
		}
		m.Step(Done{Op: moves[0].Op, Node: moves[0].On, Error: failure, Running: failure != ""})
	}
	want("at rest", nil)
	request(cluster.Freeze, name, 0)
	request(cluster.Drain, "", 1)
	want("frozen on a drained node", &cluster.PendingMove{Cause: cluster.MoveForDrain, WaitsFor: "the service is frozen"})
	finish(request(cluster.Unfreeze, name, 0), "timed out")
	want("after a failed migration", &cluster.PendingMove{Cause: cluster.MoveForDrain, WaitsFor: "the last attempt has failed; fix the cause, then repeat the request"})
	finish(request(cluster.Drain, "", 1), "")
	want("away from home", &cluster.PendingMove{Cause: cluster.MoveForReturn, Target: 1, WaitsFor: "will move back when " + m.nodeName(1) + " is undrained"})
	finish(request(cluster.Undrain, "", 1), "")
	want("back at home", nil)
}
