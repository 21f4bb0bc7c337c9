package simhost

import (
	"cmp"
	"errors"

	"fangnetz/internal/model/cluster"
)

// Outcome is the simulated result of an operation.
type Outcome string

// The outcomes of an operation. The default is Works.
const (
	Works   Outcome = ""
	Cleanly Outcome = "cleanly" // the operation has no effect and reports failure
	Anyway  Outcome = "anyway"  // the operation takes effect but reports failure
	Lost    Outcome = "lost"    // a migration has no effect, fails, and leaves the VM's location unknown
	Dropped Outcome = "dropped" // a migration's source has handed the guest over, and its target never resumes it
	Lies    Outcome = "lies"    // the operation has no effect but reports success
	Stalls  Outcome = "stalls"  // a migration hangs halfway until it is aborted
)

// ErrInjected is the error of an operation with an injected failure.
var ErrInjected = errors.New("injected failure")

// Do calls `work` if the outcome makes the operation take effect, and returns the error that the operation
// reports. `work` may be nil.
func (o Outcome) Do(work func()) error {
	if work != nil && (o == Works || o == Anyway) {
		work()
	}
	if o == Works || o == Lies {
		return nil
	}
	return ErrInjected
}

// operation identifies an operation by its verb, its subject and its host. Host 0 means any host.
type operation struct {
	verb, name string
	on         cluster.NodeID
}

// Inject sets the outcome of later operations on the host with the given ID. `verb` is the operation, such as
// start or migrate, and `name` is its subject, such as vm:web. With ID 0, the outcome applies to all hosts
// that have no injected failure of their own.
func (w *World) Inject(verb, name string, on cluster.NodeID, how Outcome) {
	w.Lock()
	defer w.Unlock()
	w.injected[operation{verb, name, on}] = how
}

// Forgive removes all injected failures.
func (w *World) Forgive() {
	w.Lock()
	defer w.Unlock()
	clear(w.injected)
}

// How returns the current outcome of an operation on this host.
func (h *Host) How(verb, name string) Outcome {
	return cmp.Or(h.w.injected[operation{verb, name, h.ID}], h.w.injected[operation{verb, name, 0}])
}
