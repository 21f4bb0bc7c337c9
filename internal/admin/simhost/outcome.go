package simhost

import (
	"cmp"
	"errors"

	"fangnetz/internal/model/cluster"
)

// Outcome is how an operation ends.
type Outcome string

// Everything works unless it is told otherwise.
const (
	Works   Outcome = ""
	Cleanly Outcome = "cleanly" // it does nothing, and says so
	Anyway  Outcome = "anyway"  // it does its work, and says that it failed
	Lost    Outcome = "lost"    // a migration: it does nothing, and does not know that
	Lies    Outcome = "lies"    // it does nothing, and reports success
	Stalls  Outcome = "stalls"  // a migration: it stays half-way until it is aborted
)

// ErrTold is what an operation says that was told to fail.
var ErrTold = errors.New("injected failure")

// Do does the work of an operation that ends like that, or not, and returns what it
// says. Without work it only says it.
func (o Outcome) Do(work func()) error {
	if work != nil && (o == Works || o == Anyway) {
		work()
	}
	if o == Works || o == Lies {
		return nil
	}
	return ErrTold
}

// operation is a verb, what it is done with, and the host that does it; 0: any.
type operation struct {
	verb, name string
	on         cluster.NodeID
}

// Tell has an operation end like that from now on, at one host or, with 0, at all
// for which nothing else was said.
func (w *World) Tell(verb, name string, on cluster.NodeID, how Outcome) {
	w.Lock()
	defer w.Unlock()
	w.told[operation{verb, name, on}] = how
}

// Forgive has everything work again.
func (w *World) Forgive() {
	w.Lock()
	defer w.Unlock()
	clear(w.told)
}

// How is how an operation of this host ends now.
func (h *Host) How(verb, name string) Outcome {
	return cmp.Or(h.w.told[operation{verb, name, h.ID}], h.w.told[operation{verb, name, 0}])
}
