package epoch

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/model/cluster"
)

// Holding says how much of the durable state (cluster.conf, the administrators' settings and the VM
// records) a node has.
type Holding int

// The values of Holding, in increasing order.
const (
	Unlisted Holding = iota // the node is not on the roster
	Joining                 // the node has not received the state yet
	Lagging                 // the node has received the state, but has some of it only in memory
	Complete                // the node has stored all of the state
)

// Entry is a node on a roster.
type Entry struct {
	Node    cluster.NodeID
	Holding Holding
}

// Roster lists the nodes that could form the next quorum and change the state: the members, and the lost
// nodes that have not been fenced. Copies share Entries, so a roster is replaced and never modified.
type Roster struct {
	Entries []Entry // in the order of the node IDs
	// Shrinks is set during a cluster.conf update that lowers the votes needed for quorum. A node that misses
	// the activation of the new file cannot tell from its old file which nodes can form a quorum without it.
	Shrinks bool
}

// Of returns the holding of a node.
func (r Roster) Of(id cluster.NodeID) Holding {
	for _, e := range r.Entries {
		if e.Node == id {
			return e.Holding
		}
	}
	return Unlisted
}

// Has reports whether a node is on the roster.
func (r Roster) Has(id cluster.NodeID) bool { return r.Of(id) != Unlisted }

// Rejoining returns a roster on which a node has yet to receive the state.
func (r Roster) Rejoining(id cluster.NodeID) Roster {
	r.Entries = slices.Clone(r.Entries)
	for i, e := range r.Entries {
		if e.Node == id {
			r.Entries[i].Holding = Joining
		}
	}
	return r
}

// HasComplete reports whether any node has stored all of the state.
func (r Roster) HasComplete() bool {
	return slices.ContainsFunc(r.Entries, func(e Entry) bool { return e.Holding == Complete })
}

// synced reports whether a node has received the state.
func (r Roster) synced(id cluster.NodeID) bool { return r.Of(id) >= Lagging }

// IsZero reports whether the roster is empty.
func (r Roster) IsZero() bool { return len(r.Entries) == 0 }

// Equal reports whether two rosters are the same.
func (r Roster) Equal(o Roster) bool {
	return r.Shrinks == o.Shrinks && slices.Equal(r.Entries, o.Entries)
}

// A roster is encoded as text, such as "1* 2+ 3 -". The text is stored in claim.json and is part of the
// protocol. Each node ID is followed by the mark of its Holding, and a final "-" means that Shrinks is set.
// Release 0.3 wrote neither "+" nor "-".
var marks = [...]string{Joining: "", Lagging: "+", Complete: "*"}

const shrinkMark = " -"

// String returns the text encoding of the roster.
func (r Roster) String() string {
	words := make([]string, len(r.Entries))
	for i, e := range r.Entries {
		words[i] = e.Node.String() + marks[e.Holding]
	}
	if r.Shrinks {
		return strings.Join(words, " ") + shrinkMark
	}
	return strings.Join(words, " ")
}

// MarshalText implements encoding.TextMarshaler.
func (r Roster) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (r *Roster) UnmarshalText(text []byte) error {
	list, shrinks := strings.CutSuffix(string(text), shrinkMark)
	var entries []Entry
	for word := range strings.FieldsSeq(list) {
		holding := Joining
		for _, h := range []Holding{Lagging, Complete} {
			if strings.HasSuffix(word, marks[h]) {
				holding = h
			}
		}
		id, err := strconv.ParseUint(strings.TrimSuffix(word, marks[holding]), 10, 32)
		if err != nil {
			return fmt.Errorf("cannot read the roster %q: %q is not a node ID", text, word)
		}
		entries = append(entries, Entry{cluster.NodeID(id), holding})
	}
	*r = Roster{Entries: entries, Shrinks: shrinks && len(entries) > 0}
	return nil
}
