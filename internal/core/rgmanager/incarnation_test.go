package rgmanager

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

// TestOtherLife wants the answer of an earlier life of a node's cmand to be
// dropped, whatever it says, and numbers to continue after those that a member
// knows of another machine.
func TestOtherLife(t *testing.T) {
	m, err := New(`<cluster name="c" config_version="1"><clusternodes><clusternode name="node1" nodeid="1"/></clusternodes><rm><vm name="a"/></rm></cluster>`)
	if err != nil {
		t.Fatal(err)
	}
	joins := View{Quorate: true, Online: cluster.NodeIDs{1}, Members: []Member{{Node: 1}}, LastOp: 1000}
	probe := func(actions []Action) Op {
		t.Helper()
		for _, a := range actions {
			if p, ok := a.(Probe); ok {
				return p.Op
			}
		}
		t.Fatalf("no probe in %v", actions)
		return Op{}
	}
	first := probe(m.Step(joins))
	if first.N <= 1000 || m.Incarnation(1) <= 1000 {
		t.Errorf("after number 1000 come operation %s and incarnation %d", first, m.Incarnation(1))
	}
	second := probe(m.Step(joins)) // it has started again between two views
	if second.Incarnation <= first.Incarnation || second.Incarnation != m.Incarnation(1) {
		t.Errorf("operation %s follows %s; the incarnation is %d", second, first, m.Incarnation(1))
	}
	late := second
	late.Incarnation = first.Incarnation
	for _, answer := range []struct {
		op   Op
		want Lifecycle
	}{{first, joining}, {late, joining}, {second, ready}} {
		m.Step(Probed{Op: answer.op, Node: 1})
		if state, err := m.CheckInvariants(1); state != answer.want || err != nil {
			t.Errorf("after the answer to %s the node is %s, %v; want %s", answer.op, state, err, answer.want)
		}
	}
}
