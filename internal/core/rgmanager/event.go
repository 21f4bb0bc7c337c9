package rgmanager

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"fangnetz/internal/core/clock"
	"fangnetz/internal/model/cluster"
)

// Time is milliseconds since the epoch: by the clock of the sender in events and
// stamps, by Manager.Clock in what the manager remembers.
type Time = clock.Time

// Op names an operation or a timer.
type Op struct {
	// N rises. No two operations that any member knows of have the same, whichever
	// manager has decided on them: see View.LastOp.
	N uint64
	// Incarnation is that of the node which carries the operation out. Actions are
	// stamped with it, and their answers return it; 0: a timer, or inside the manager.
	Incarnation uint64 `json:",omitempty"`
}

func (o Op) String() string { return fmt.Sprintf("%d/%d", o.Incarnation, o.N) }

// Event is what happened, in the order that all nodes share.
type Event interface {
	// String is the event as scenario files and the log write it.
	String() string
	kind() string
}

type (
	// View is a new membership.
	View struct {
		Ring cluster.RingID
		// Online are the nodes in the ring. Members are those of them whose cmand takes
		// part, sorted by node.
		Online  cluster.NodeIDs
		Members []Member
		// Left says how cmands have ended since the view before.
		Left []cluster.Departure
		// CorosyncStays: the corosync of a cmand that has left keeps running, as in scenarios.
		CorosyncStays bool `json:",omitempty"`
		// Quorate is the ring's verdict. The manager may want more (lacksOwnQuorum).
		Quorate bool
		// LastOp is the greatest Op.N that a member has heard of, also from a state that
		// it has given up: numbers continue after it. 0: no member has joined.
		LastOp uint64 `json:",omitempty"`
		// Latest is the greatest number of a quorum that a member was told (Epochs).
		Latest uint64 `json:",omitempty"`
		// Protocol is the version that all members speak; 0: as before.
		Protocol int `json:",omitempty"`
		// Unclean is set when the cluster forms and all its members went down
		// without leaving: each may have been fenced by a node that is not here.
		Unclean bool `json:"Wary"`
		// Lapsed: the state is of members that were not in the quorum all the time, such as
		// a node that hung. Others may have decided something since.
		Lapsed bool `json:",omitempty"`
		// Intent is the newest one that a member has stored.
		Intent Intent `json:",omitzero"`
		// ColdStart: no member has been in a quorum since its host booted.
		ColdStart bool `json:",omitempty"`
	}

	// Request is what an administrator wants done with a service, or with a node.
	Request struct {
		// ID is unique and chosen by From; the Reply carries it.
		ID   string
		From cluster.NodeID
		At   Time
		// By is the user, e.g. root@node1, for the history.
		By   string
		Verb cluster.Verb
		// Service is a full name; empty: the request is about a node, or about all.
		Service string
		// Target is the node that was asked for; 0: any.
		Target cluster.NodeID
		// ByDomain: the failover domain chooses (enable -F).
		ByDomain bool
	}

	// Done ends the operation Op that a node was told to carry out.
	Done struct {
		Op      Op
		Node    cluster.NodeID
		At      Time
		Error   string // empty: success
		Running bool   // Migrate that failed: it still runs here
		// Unstarted: the operation failed with nothing begun. What is known of the
		// service is what was known before.
		Unstarted bool `json:",omitempty"`
		// Failure is what has failed, of a service; nil: not known.
		Failure *cluster.ResourceFailure `json:",omitempty"`
		Quiet   bool                     `json:",omitempty"` // see Quiet
	}

	// Found says which services a node runs, in answer to Find.
	Found struct {
		Node     cluster.NodeID
		At       Time
		Services []Sighting
		// Measurement is set with memory placement, so that a start uses the latest size.
		Measurement Measurement `json:",omitzero"`
		Quiet       bool        `json:",omitempty"` // see Quiet
	}

	// Fenced ends the operation Op that was to fence Victim by one method.
	Fenced struct {
		Op     Op
		Victim cluster.NodeID
		At     Time
		// Error is empty when all devices of the method have reported success.
		Error string
		// Attempts has one for each device that was tried.
		Attempts []cluster.Attempt `json:",omitempty"`
		// Manual: the method waits for a person.
		Manual bool `json:",omitempty"`
		// CutOff: the member that was to fence has itself been cut off from its storage.
		CutOff bool `json:",omitempty"`
		// LeftOff: the agent has run only the first half of a reboot, see Fence.Split.
		LeftOff bool `json:",omitempty"`
		// ByHand: it was fence_node, and Op is zero.
		ByHand *ByHand `json:",omitempty"`
	}

	// Expected is an administrator's word on how many votes there are
	// (cman_tool expected), which the ring has taken.
	Expected struct {
		From  cluster.NodeID
		At    Time
		By    string // as in Request
		Votes int
	}

	// Unfenced ends the operation Op: Node has unfenced itself.
	Unfenced struct {
		Op    Op
		Node  cluster.NodeID
		At    Time
		Error string // empty: success
		// ByHand is the user who ran fence_node -U; Op is zero then.
		ByHand string `json:",omitempty"`
	}

	// Probed says which services a node runs, in answer to Probe.
	Probed struct {
		Op          Op
		Node        cluster.NodeID
		At          Time
		Running     []string              // full names, sorted
		Definitions map[string]Definition // by full name
		// Measurement is set with memory placement, so that sizes are known before any start.
		Measurement Measurement     `json:",omitzero"`
		Storage     cluster.Storage `json:",omitzero"`
		// VMsUnknown: libvirtd did not answer, so Running says nothing about VMs.
		VMsUnknown bool `json:",omitempty"`
	}

	// Broken says that a service that should run on a node does not.
	Broken struct {
		Node    cluster.NodeID
		At      Time
		Service string
		// Op is the service's latest operation when that was seen: if another one has
		// begun since, the report says nothing.
		Op Op
		// Reason is libvirt's word, e.g. crashed.
		Reason string
		// ProgramFailed: the VM runs, but its status_program has failed.
		ProgramFailed bool `json:",omitempty"`
		// Failure is what has failed; nil: not known.
		Failure *cluster.ResourceFailure `json:",omitempty"`
	}

	// Sighted says that a node runs a service where the manager does not expect
	// it (Manager.Expects), or runs it no more.
	Sighted struct {
		Node    cluster.NodeID
		At      Time
		Service string
		Running bool
	}

	// Partial says that a service runs without resources that were given up as not
	// critical, or with all of them again.
	Partial struct {
		Node    cluster.NodeID
		At      Time
		Service string
		Op      Op // as in Broken
		Partial bool
		// Resources names the failed resources.
		Resources string                   `json:",omitempty"`
		Failure   *cluster.ResourceFailure `json:",omitempty"` // the cause, if known
	}

	// Proposed is a new cluster.conf, to be stored by all or by none.
	Proposed struct {
		ID   string
		From cluster.NodeID
		At   Time
		By   string // as in Request
		Text string
	}

	// Acknowledged is an administrator's word that a node is off.
	Acknowledged struct {
		ID   string
		From cluster.NodeID
		At   Time
		By   string // as in Request
		Node cluster.NodeID
		// Incarnation is that of the node when this was said: of a later one it says
		// nothing.
		Incarnation uint64
	}

	// Leaving says that a node's cmand was told to end.
	Leaving struct {
		Node cluster.NodeID
		At   Time
		Host bool `json:",omitempty"` // its host is shut down or rebooted
		All  bool `json:",omitempty"` // all members are to leave
	}

	// Elapsed ends a Wait.
	Elapsed struct {
		Wait  Op
		At    Time
		Quiet bool `json:",omitempty"` // see Quiet
	}
)

// ByHand is a fence_node that succeeded; the Reply says that it was heard.
type ByHand struct {
	ID     string
	From   cluster.NodeID
	By     string // as in Request
	Method int    // index of the method that succeeded, from 0
	// Incarnation is that of the victim before the agent was run.
	Incarnation uint64
}

// Sighting is one service of a Found.
type Sighting struct {
	Op         Op
	Running    bool
	Definition Definition
	Error      string `json:",omitempty"` // the node cannot tell
	Defined    bool   `json:"-"`          // libvirt has a definition; only the sender's daemon uses this
}

// Definition is libvirt's XML of a VM, as one node knows it.
type Definition struct {
	XML string `json:",omitempty"`
}

// Member is one node of a View.
type Member struct {
	Node cluster.NodeID
	// Incarnation numbers the lives of the node's cmand, as Manager.Member returns it.
	// 0: it has started, or lost what it knew, since the latest view, and gets the next.
	Incarnation uint64 `json:",omitempty"`
	// Host differs each time the host is booted. Unfenced: it has unfenced itself
	// since then.
	Host     string
	Unfenced bool
	// Watchdog is how many milliseconds after its last feeding the armed watchdog
	// resets the host; 0: it has none.
	Watchdog int64
}

func (View) kind() string         { return "membership" }
func (Request) kind() string      { return "request" }
func (Done) kind() string         { return "done" }
func (Found) kind() string        { return "found" }
func (Fenced) kind() string       { return "fenced" }
func (Unfenced) kind() string     { return "unfenced" }
func (Expected) kind() string     { return "expected" }
func (Probed) kind() string       { return "probed" }
func (Broken) kind() string       { return "broken" }
func (Sighted) kind() string      { return "sighted" }
func (Partial) kind() string      { return "partial" }
func (Proposed) kind() string     { return "proposed" }
func (Acknowledged) kind() string { return "acknowledged" }
func (Leaving) kind() string      { return "leaving" }
func (Elapsed) kind() string      { return "elapsed" }

func (e View) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "members")
	for _, m := range e.Members {
		fmt.Fprintf(&b, " %d", m.Node)
	}
	for _, l := range e.Left {
		fmt.Fprintf(&b, ", %d %s", l.Node, l.Reason)
	}
	if !e.Quorate {
		b.WriteString(", inquorate")
	}
	if e.Unclean {
		b.WriteString(", wary")
	}
	return b.String()
}

func (e Request) String() string {
	s := fmt.Sprintf("request from %d: %s", e.From, e.Verb)
	if e.Service != "" {
		s += " " + e.Service
	}
	if e.Target != 0 {
		s += fmt.Sprintf(" on %d", e.Target)
	}
	if e.ByDomain {
		s += " by domain"
	}
	return s
}

func (e Done) String() string {
	s := fmt.Sprintf("done %s on %d", e.Op, e.Node)
	if e.Running {
		s += " running"
	}
	return s + failure(e.Error)
}

func (e Found) String() string {
	return fmt.Sprintf("found on %d: %d of %d run", e.Node,
		len(slices.DeleteFunc(slices.Clone(e.Services), func(s Sighting) bool { return !s.Running })), len(e.Services))
}

func (e Fenced) String() string { return fmt.Sprintf("fenced %d%s", e.Victim, failure(e.Error)) }

func (e Expected) String() string { return fmt.Sprintf("expected %d votes", e.Votes) }

func (e Unfenced) String() string { return fmt.Sprintf("unfenced %d%s", e.Node, failure(e.Error)) }

func (e Probed) String() string {
	return fmt.Sprintf("probed %d: %s", e.Node, strings.Join(e.Running, " "))
}

func (e Broken) String() string {
	return fmt.Sprintf("broken %s on %d: %s", e.Service, e.Node, e.Reason)
}

func (e Sighted) String() string {
	word := "runs"
	if !e.Running {
		word = "runs no more"
	}
	return fmt.Sprintf("sighted %s on %d: it %s", e.Service, e.Node, word)
}

func (e Partial) String() string {
	if !e.Partial {
		return fmt.Sprintf("whole %s on %d", e.Service, e.Node)
	}
	return fmt.Sprintf("partial %s on %d", e.Service, e.Node)
}

func (e Proposed) String() string     { return fmt.Sprintf("proposed configuration from %d", e.From) }
func (e Acknowledged) String() string { return fmt.Sprintf("acknowledged %d", e.Node) }
func (e Leaving) String() string {
	if e.All {
		return fmt.Sprintf("leaving %d, with all members", e.Node)
	}
	if e.Host {
		return fmt.Sprintf("leaving %d, its host is shut down", e.Node)
	}
	return fmt.Sprintf("leaving %d", e.Node)
}
func (e Elapsed) String() string { return fmt.Sprintf("elapsed %s", e.Wait) }

// failure is how an event writes an error; empty: none.
func failure(text string) string {
	if text == "" {
		return ""
	}
	return " failed: " + text
}

// envelope is an event on its way between nodes.
type envelope struct {
	Kind  string
	Event json.RawMessage
}

// EncodeEvent is the event as it travels between nodes.
func EncodeEvent(ev Event) ([]byte, error) {
	body, err := json.Marshal(ev)
	if err != nil {
		return nil, fmt.Errorf("cannot encode %s: %v", ev, err)
	}
	return json.Marshal(envelope{ev.kind(), body})
}

// eventTypes lists the events that nodes multicast.
var eventTypes = []Event{
	Request{}, Done{}, Found{}, Fenced{}, Unfenced{}, Expected{}, Probed{}, Broken{},
	Sighted{}, Partial{}, RecordChanged{}, RecordRestored{}, RecordsReported{}, Proposed{}, Acknowledged{},
	Leaving{}, IntentStored{}, Measured{}, DiskEpoch{}, Elapsed{}, StorageChanged{}, DLMFenceRequested{},
	HealthChanged{}, FenceChecked{}, Impaired{}, DeviceChanged{}, StoreFailed{}, PoweredOn{},
}

// DecodeEvent undoes EncodeEvent. A kind that this release does not know is
// an error; the caller drops the event.
func DecodeEvent(data []byte) (Event, error) {
	var env envelope
	if err := json.Unmarshal(data, &env); err != nil {
		return nil, fmt.Errorf("cannot decode event: %v", err)
	}
	i := slices.IndexFunc(eventTypes, func(ev Event) bool { return ev.kind() == env.Kind })
	if i < 0 {
		return nil, fmt.Errorf("cannot decode event: unknown kind %q", env.Kind)
	}
	ev := reflect.New(reflect.TypeOf(eventTypes[i]))
	if err := json.Unmarshal(env.Event, ev.Interface()); err != nil {
		return nil, fmt.Errorf("cannot decode event %q: %v", env.Kind, err)
	}
	return ev.Elem().Interface().(Event), nil
}
