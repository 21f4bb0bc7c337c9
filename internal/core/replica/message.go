package replica

import (
	"bytes"
	"encoding/json"
	"strconv"

	"fangnetz/internal/core/epoch"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Message is what replicas send each other.
type Message struct {
	Hello    *hello          `json:",omitempty"`
	Event    json.RawMessage `json:",omitempty"` // rgmanager.EncodeEvent
	Since    int             `json:",omitempty"` // protocol version that Event came with; 0: all know it
	Snapshot *snapshot       `json:",omitempty"`
	Proceed  *proceed        `json:",omitempty"`
	Audit    *audit          `json:",omitempty"`
	Resync   *resync         `json:",omitempty"`
	Progress json.RawMessage `json:",omitempty"` // of an operation, between the daemons: the manager does not see it
	Aside    json.RawMessage `json:",omitempty"` // likewise, in any status
	Evict    *evict          `json:"Expel,omitempty"`
	Echo     string          `json:",omitempty"` // a request of the sender's that it makes when this is back
	Beat     rgmanager.Time  `json:",omitempty"` // the sender's clock says this; alone: it lives

	event rgmanager.Event // what Event says; err: why it says nothing
	err   error
}

// Decoded is what Event says; an error: why it cannot be read. Both are nil when
// there is none.
func (m *Message) Decoded() (rgmanager.Event, error) { return m.event, m.err }

// Codec reads messages and configurations. One that several replicas share
// reads each once, a message for as long as its bytes are the same in memory;
// one replica's own remembers the latest configurations; nil reads all again.
type Codec struct {
	known map[*byte]*Message // nil: none
	confs map[string]*conf.Config
	limit int // of confs; 0: none
}

// NewCodec returns a Codec that remembers.
func NewCodec() *Codec {
	return &Codec{known: map[*byte]*Message{}, confs: map[string]*conf.Config{}}
}

// NewSmallCodec returns the Codec of a single replica: the configuration in force,
// and those that are on their way.
func NewSmallCodec() *Codec { return &Codec{confs: map[string]*conf.Config{}, limit: 4} }

// Conf reads a configuration, which the caller may not change; nil: it cannot be read.
func (c *Codec) Conf(text string) *conf.Config {
	if c != nil && c.confs[text] != nil {
		return c.confs[text]
	}
	doc, err := conf.Parse("cluster.conf", []byte(text))
	if err != nil {
		return nil
	}
	read, _ := doc.Config()
	if c != nil {
		if c.limit > 0 && len(c.confs) >= c.limit {
			clear(c.confs)
		}
		c.confs[text] = read
	}
	return read
}

// Version is the config_version of a text; 0 when it has none.
func (c *Codec) Version(text string) int {
	if read := c.Conf(text); read != nil {
		return read.Version
	}
	return 0
}

// Decode reads a message. One whose event cannot be read is no error: see
// Message.Decoded.
func (c *Codec) Decode(data []byte) (*Message, error) {
	if c != nil && len(data) > 0 && c.known[&data[0]] != nil {
		return c.known[&data[0]], nil
	}
	m := &Message{}
	if !m.beat(data) && !m.plain(data) {
		if err := json.Unmarshal(data, m); err != nil {
			return nil, err
		}
	}
	if m.Event != nil && m.event == nil {
		m.event, m.err = rgmanager.DecodeEvent(m.Event)
	}
	if c != nil && c.known != nil {
		c.known[&data[0]] = m
	}
	return m, nil
}

// hello says what a member brings to a view change.
type hello struct {
	Key  string // of the view change
	Boot string // Self.Boot
	rgmanager.Member
	LastOp  uint64 // the greatest rgmanager.Op.N that this node has heard of
	Oldest  int    `json:"State"`      // protocol version that the sender speaks, to
	Newest  int    `json:",omitempty"` // 0: Oldest, from a release that speaks one
	Votes   int    `json:",omitempty"` // of the sender
	Blank   bool   // no manager that is up to date, or one that has nothing to tell
	Config  string // blank: its cluster.conf
	Version int    // config_version in force, or of Config
	epoch.Epochs
	Expected int    // votes, by cman_tool expected; 0: as cluster.conf says
	Chain    []byte // Replica.digest
	Applied  uint64 // events that its manager has seen
	Quorate  bool   // up to this view
	Unclean  bool   `json:"Wary"`       // its host went down without cmand having left
	CutOff   bool   `json:",omitempty"` // from its storage, as far as it knows
	InForce  bool   `json:",omitempty"` // Version was in force in the latest quorum with this node

	Intent rgmanager.Intent `json:",omitzero"`  // Self.Intent; omitted by members of a running cluster
	Warm   bool             `json:",omitempty"` // Self.Warm
}

func (h hello) versions() Versions { return Versions{h.Oldest, max(h.Oldest, h.Newest)} }

// claim is what the sender's claim comes to.
func (h hello) claim(id cluster.NodeID) Claim {
	return Claim{Live: !h.Blank && h.Quorate, Epoch: h.Epoch, Version: h.Version, InForce: h.InForce, Promised: h.Promised, CutOff: h.CutOff, Stateful: !h.Blank, Applied: h.Applied, Node: id}
}

// restarted is the sender as the manager is told of it: in a new incarnation, so
// that what it was doing does not count.
func (h hello) restarted(id cluster.NodeID) rgmanager.Member {
	h.Node, h.Incarnation = id, 0
	return h.Member
}

// snapshot is a manager for the members that are recovering.
type snapshot struct {
	Key      string                    // of the view change or resync that it answers
	State    []byte                    // rgmanager.Manager.Snapshot
	Awaiting map[cluster.NodeID]string // Replica.recovering
	Behind   cluster.NodeIDs           // its keys, for the release before and from it
	Chain    []byte
	Applied  uint64
}

// proceed ends a view change without the members that did not say hello in time.
type proceed struct{ Key string }

// audit carries the sender's hash as of the audit before, and how many events
// its manager had seen then.
type audit struct {
	Hash    string
	Applied uint64
}

// resync asks for a snapshot, from a replica that found itself different.
type resync struct{ Key string }

// evict puts a member out that has been silent for too long, though its
// process is there: from now on its cmand counts as dead.
type evict struct {
	Node        cluster.NodeID
	Incarnation uint64 // that was silent
}

// plain reads a message that is nothing but an Event, without reading that twice. It
// returns false for any other message.
func (m *Message) plain(data []byte) bool {
	text, ok := bytes.CutPrefix(data, []byte(`{"Event":`))
	text, end := bytes.CutSuffix(text, []byte("}"))
	if !ok || !end {
		return false
	}
	ev, err := rgmanager.DecodeEvent(text)
	if err != nil {
		return false // the slow way says what is wrong
	}
	m.Event, m.event = text, ev
	return true
}

// beat reads a message that is nothing but a Beat, as most are, without the
// cost of reading any JSON.
func (m *Message) beat(data []byte) bool {
	text, ok := bytes.CutPrefix(data, []byte(`{"Beat":`))
	text, end := bytes.CutSuffix(text, []byte("}"))
	at, err := strconv.ParseInt(string(text), 10, 64)
	if ok = ok && end && err == nil; ok {
		m.Beat = at
	}
	return ok
}
