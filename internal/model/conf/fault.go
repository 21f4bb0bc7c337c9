package conf

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Severity determines whether a file with a fault can be used.
type Severity int

const (
	// Error means that the file must not be pushed to the cluster or used to start a node.
	Error Severity = iota
	// Unpushable means that RHCS accepted such a file, but it must not be pushed to the cluster.
	// [Config.Runnable] decides whether a node that already has the file can start.
	Unpushable
	// Warning means that both RHCS and Fangnetz accept the file. The setting is ignored, or is interpreted
	// as the message states.
	Warning
	// Advice means that nothing is wrong, but an improvement is possible.
	Advice
)

// String returns the name of the severity. Unpushable is shown as "error".
func (s Severity) String() string {
	return [...]string{"error", "error", "warning", "advice"}[s]
}

// Fault is one problem in cluster.conf. Message never quotes a secret: the only values in it are names,
// numbers and keywords.
type Fault struct {
	File     string
	Line     int // 1-based; 0 if there is no position, as for an element added after parsing
	Column   int // 1-based, in characters
	Message  string
	Severity Severity
	// Interim is set for a warning that a correct series of changes passes through.
	Interim bool
	// Ignored is set for a warning that an attribute is ignored, or is read as another value.
	Ignored bool
	// Problem is the message without the value that is used instead. It is empty if the message does not end with one.
	Problem string `json:"-"`
	// New is set for advice about a likely slip that the active configuration lacks. An update shows it.
	New bool
}

// Position returns the position, such as "cluster.conf:12:9".
func (f Fault) Position() string {
	if f.Line == 0 {
		return f.File
	}
	return fmt.Sprintf("%s:%d:%d", f.File, f.Line, f.Column)
}

// String returns a text such as "cluster.conf:12:9: message". If the fault does not block a push,
// "warning: " or "advice: " precedes the message.
func (f Fault) String() string {
	if f.Severity <= Unpushable {
		return f.Position() + ": " + f.Message
	}
	return f.Position() + ": " + f.Severity.String() + ": " + f.Message
}

// Faults lists the problems of a file, sorted by line and column.
type Faults []Fault

// Error returns one fault per line, without a final line break.
func (fs Faults) Error() string {
	lines := make([]string, len(fs))
	for i, f := range fs {
		lines[i] = f.String()
	}
	return strings.Join(lines, "\n")
}

// Errors returns the faults of severity Error, nil when there are none.
func (fs Faults) Errors() Faults {
	var errs Faults
	for _, f := range fs {
		if f.Severity == Error {
			errs = append(errs, f)
		}
	}
	return errs
}

// Blocking returns the faults that prevent pushing the file, which are those of severity Error or
// Unpushable. It returns nil if there are none.
func (fs Faults) Blocking() Faults {
	var all Faults
	for _, f := range fs {
		if f.Severity <= Unpushable {
			all = append(all, f)
		}
	}
	return all
}

// Since returns a copy of fs in which blocking faults become warnings if the active configuration has them
// too, because an old mistake must not block an unrelated update. An additional occurrence of the same
// mistake still blocks.
func (fs Faults) Since(active Faults) Faults {
	old := map[string]int{}
	for _, f := range active.Blocking() {
		old[f.Message]++
	}
	fs = slices.Clone(fs)
	for i, f := range fs {
		if f.Severity <= Unpushable && old[f.Message] > 0 {
			old[f.Message]--
			fs[i].Severity = Warning
		}
	}
	return fs
}

// Pushable reports whether no fault prevents pushing the file.
func (fs Faults) Pushable() bool { return len(fs.Blocking()) == 0 }

// Sort sorts the faults by position.
func (fs Faults) Sort() {
	slices.SortStableFunc(fs, func(a, b Fault) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
}
