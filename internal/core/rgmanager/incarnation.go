package rgmanager

import "slices"

// What a node was told to do may end when that does not matter any more: its
// replica has given up the state that decided on it, as after a partition, or
// lost what it was doing. Therefore each action is stamped with the incarnation of
// the node that it is for, its answer returns the stamp, and current is the one
// place where the answers of other lives are dropped.

// stamped is an action for the present incarnation of its node.
func (m *Manager) stamped(a Action) Action {
	if o, ok := a.(operation); ok {
		return o.stamped(m.node(a.Node()).Incarnation)
	}
	return a
}

// current returns an event without its stamp. It reports false for the answer of
// an incarnation that is over.
func (m *Manager) current(ev Event) (Event, bool) {
	a, ok := ev.(answer)
	if !ok || a.op() == (Op{}) { // none, or the word of an administrator
		return ev, true
	}
	is := a.op().Incarnation
	return a.bare(), is != 0 && m.anyNode(func(n *node) bool { return n.Incarnation == is })
}

// operation is an action that has an answer.
type operation interface {
	stamped(incarnation uint64) Action
}

func (a Probe) stamped(i uint64) Action       { a.Op.Incarnation = i; return a }
func (a Start) stamped(i uint64) Action       { a.Op.Incarnation = i; return a }
func (a Stop) stamped(i uint64) Action        { a.Op.Incarnation = i; return a }
func (a Migrate) stamped(i uint64) Action     { a.Op.Incarnation = i; return a }
func (a Convalesce) stamped(i uint64) Action  { a.Op.Incarnation = i; return a }
func (a Fence) stamped(i uint64) Action       { a.Op.Incarnation = i; return a }
func (a StopFencing) stamped(i uint64) Action { a.Op.Incarnation = i; return a }
func (a Unfence) stamped(i uint64) Action     { a.Op.Incarnation = i; return a }
func (a Stage) stamped(i uint64) Action       { a.Op.Incarnation = i; return a }
func (a Activate) stamped(i uint64) Action    { a.Op.Incarnation = i; return a }
func (a Find) stamped(i uint64) Action {
	for at := range a.Services {
		a.Services[at].Op.Incarnation = i
	}
	return a
}

// answer is an event that ends an operation.
type answer interface {
	op() Op
	bare() Event // without the stamp
}

func (e Done) op() Op     { return e.Op }
func (e Probed) op() Op   { return e.Op }
func (e Fenced) op() Op   { return e.Op }
func (e Unfenced) op() Op { return e.Op }
func (e Found) op() Op { // all questions of one Find are for the same incarnation
	if len(e.Services) == 0 {
		return Op{}
	}
	return e.Services[0].Op
}

func (e Done) bare() Event     { e.Op.Incarnation = 0; return e }
func (e Probed) bare() Event   { e.Op.Incarnation = 0; return e }
func (e Fenced) bare() Event   { e.Op.Incarnation = 0; return e }
func (e Unfenced) bare() Event { e.Op.Incarnation = 0; return e }
func (e Found) bare() Event {
	e.Services = slices.Clone(e.Services) // other replicas may read the same event
	for i := range e.Services {
		e.Services[i].Op.Incarnation = 0
	}
	return e
}
