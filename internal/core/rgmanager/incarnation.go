package rgmanager

import "slices"

// The result of an operation can arrive when it is obsolete. The node's replica may have discarded the
// state that ordered the operation, for example after a partition, or may have lost track of its
// operations. Each action is therefore stamped with the incarnation of its node, a number that changes
// whenever the node's cmand restarts or loses its state. The answer echoes the stamp. Manager.current is
// the only place that drops answers from earlier incarnations.

// withIncarnation returns the action stamped with the current incarnation of its node. An action that is not an
// operation is returned unchanged.
func (m *Manager) withIncarnation(a Action) Action {
	if o, ok := a.(operation); ok {
		return o.withIncarnation(m.node(a.Node()).Incarnation)
	}
	return a
}

// current returns an event with its incarnation stamp removed. It returns false if the event is an answer
// from an incarnation that has ended.
func (m *Manager) current(ev Event) (Event, bool) {
	a, ok := ev.(answer)
	if !ok || a.op() == (Op{}) {
		// The event is not an answer, or it reports an administrator's command. Neither carries an
		// incarnation.
		return ev, true
	}
	is := a.op().Incarnation
	return a.bare(), is != 0 && m.anyNode(func(n *node) bool { return n.Incarnation == is })
}

// operation is an action that carries an incarnation stamp in its Op.
type operation interface {
	withIncarnation(incarnation uint64) Action
}

func (a Probe) withIncarnation(i uint64) Action       { a.Op.Incarnation = i; return a }
func (a Start) withIncarnation(i uint64) Action       { a.Op.Incarnation = i; return a }
func (a Stop) withIncarnation(i uint64) Action        { a.Op.Incarnation = i; return a }
func (a Migrate) withIncarnation(i uint64) Action     { a.Op.Incarnation = i; return a }
func (a Convalesce) withIncarnation(i uint64) Action  { a.Op.Incarnation = i; return a }
func (a Control) withIncarnation(i uint64) Action     { a.Op.Incarnation = i; return a }
func (a Fence) withIncarnation(i uint64) Action       { a.Op.Incarnation = i; return a }
func (a StopFencing) withIncarnation(i uint64) Action { a.Op.Incarnation = i; return a }
func (a Unfence) withIncarnation(i uint64) Action     { a.Op.Incarnation = i; return a }
func (a Stage) withIncarnation(i uint64) Action       { a.Op.Incarnation = i; return a }
func (a Activate) withIncarnation(i uint64) Action    { a.Op.Incarnation = i; return a }
func (a Find) withIncarnation(i uint64) Action {
	for at := range a.Services {
		a.Services[at].Op.Incarnation = i
	}
	return a
}

// answer is an event that reports the result of an operation.
type answer interface {
	op() Op
	bare() Event // returns the event without its incarnation stamp
}

func (e Done) op() Op     { return e.Op }
func (e Probed) op() Op   { return e.Op }
func (e Unsaved) op() Op  { return e.Op }
func (e Fenced) op() Op   { return e.Op }
func (e Unfenced) op() Op { return e.Op }
func (e Found) op() Op { // all services in one Find have the same incarnation
	if len(e.Services) == 0 {
		return Op{}
	}
	return e.Services[0].Op
}

func (e Done) bare() Event     { e.Op.Incarnation = 0; return e }
func (e Probed) bare() Event   { e.Op.Incarnation = 0; return e }
func (e Unsaved) bare() Event  { e.Op.Incarnation = 0; return e }
func (e Fenced) bare() Event   { e.Op.Incarnation = 0; return e }
func (e Unfenced) bare() Event { e.Op.Incarnation = 0; return e }
func (e Found) bare() Event {
	e.Services = slices.Clone(e.Services) // other replicas may read the same event
	for i := range e.Services {
		e.Services[i].Op.Incarnation = 0
	}
	return e
}
