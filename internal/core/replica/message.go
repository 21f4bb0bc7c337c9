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

// Message is the JSON message that replicas multicast.
type Message struct {
	Hello        *hello          `json:",omitempty"`
	Event        json.RawMessage `json:",omitempty"` // encoded by rgmanager.EncodeEvent
	Since        int             `json:",omitempty"` // protocol version that introduced Event; 0 if all support it
	Snapshot     *snapshot       `json:",omitempty"`
	Proceed      *proceed        `json:",omitempty"`
	Audit        *audit          `json:",omitempty"`
	Resync       *resync         `json:",omitempty"`
	Progress     json.RawMessage `json:",omitempty"`      // progress of an operation, for the daemons; the manager does not see it
	Unreplicated json.RawMessage `json:"Aside,omitempty"` // other data for the daemons; also passed on during a view change
	Evict        *evict          `json:"Expel,omitempty"`
	Echo         string          `json:",omitempty"` // ID of a request; its sender multicasts the request only after corosync has delivered this message
	Beat         rgmanager.Time  `json:",omitempty"` // the sender's clock; a message with only this field is a heartbeat

	event rgmanager.Event // the decoded Event; nil if err is set
	err   error
}

// Decoded returns the decoded Event, or the error from decoding it. Both are nil if the message has no
// event.
func (m *Message) Decoded() (rgmanager.Event, error) { return m.event, m.err }

// Codec decodes messages and parses configurations, and caches the results. A nil Codec is valid and caches
// nothing.
type Codec struct {
	known map[*byte]*Message // decoded messages, by the address of their first byte; nil disables this cache
	confs map[string]*conf.Config
	limit int // maximum size of confs; 0 means unlimited
}

// NewCodec returns a Codec that several replicas can share, so that each configuration and each message is
// read only once. A message is recognized by the address of its bytes.
func NewCodec() *Codec {
	return &Codec{known: map[*byte]*Message{}, confs: map[string]*conf.Config{}}
}

// NewSmallCodec returns a Codec for a single replica. It caches only a few configurations: enough for the
// active one and for updates in progress.
func NewSmallCodec() *Codec { return &Codec{confs: map[string]*conf.Config{}, limit: 4} }

// Conf parses a configuration, and returns nil if that fails. The caller must not modify the result.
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

// Version returns the config_version of a cluster.conf, or 0 if it has none.
func (c *Codec) Version(text string) int {
	if read := c.Conf(text); read != nil {
		return read.Version
	}
	return 0
}

// Decode decodes a message. An undecodable event is not an error here; Message.Decoded reports it.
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

// hello is the message in which a member describes its state during a view change.
type hello struct {
	Key   string // identifies the view change
	RunID string `json:"Boot"` // ID of the sender's cmand run
	rgmanager.Member
	LastOp  uint64 // the highest operation number (rgmanager.Op.N) that the sender has seen
	Oldest  int    `json:"State"`      // oldest protocol version that the sender supports
	Newest  int    `json:",omitempty"` // newest version that the sender supports; 0 from a release that supports only Oldest
	Votes   int    `json:",omitempty"` // the sender's votes
	Blank   bool   // the sender's manager is missing, outdated or has not formed a cluster
	Config  string // the sender's cluster.conf; set only if Blank
	Version int    // the active config_version, or that of Config
	epoch.Epochs
	Expected     int    // expected votes set by cman_tool expected; 0 means as in cluster.conf
	Chain        []byte // the sender's hash of all deliveries, in order (Replica.digest)
	Applied      uint64 // number of events that the sender's manager has applied
	Quorate      bool   // the sender had quorum until this view
	Unclean      bool   `json:"Wary"`              // the sender's host went down before cmand had left the cluster
	FabricFenced bool   `json:"CutOff,omitempty"`  // the sender knows that it is fabric-fenced
	ConfigActive bool   `json:"InForce,omitempty"` // Version was active in the sender's latest quorum

	Intent rgmanager.Intent `json:",omitzero"`  // the administrators' settings on the sender's disk; omitted by members of a running cluster
	Warm   bool             `json:",omitempty"` // the sender has stored Intent since its host booted

	LastKnown rgmanager.LastKnown `json:"Recalled,omitzero"` // what the sender has stored about its latest quorum; set only if Blank
}

func (h hello) versions() Versions { return Versions{h.Oldest, max(h.Oldest, h.Newest)} }

// claim returns the sender's Claim, which ranks how current its state is. id is the sender's node ID.
func (h hello) claim(id cluster.NodeID) Claim {
	return Claim{Live: !h.Blank && h.Quorate, Epoch: h.Epoch, Version: h.Version, ConfigActive: h.ConfigActive, Promised: h.Promised, FabricFenced: h.FabricFenced, Stateful: !h.Blank, Applied: h.Applied, Node: id}
}

// restarted returns the sender as a Member with incarnation 0. The manager then treats that member as a new
// run of cmand: it assigns a new incarnation number, and ignores the operations that the member had begun.
func (h hello) restarted(id cluster.NodeID) rgmanager.Member {
	h.Node, h.Incarnation = id, 0
	return h.Member
}

// snapshot is the message that carries the manager's state to recovering members.
type snapshot struct {
	Key      string                    // identifies the view change or resync that it answers
	State    []byte                    // the result of rgmanager.Manager.Snapshot
	Awaiting map[cluster.NodeID]string // the Key of the snapshot that each member awaits (Replica.recovering)
	Behind   cluster.NodeIDs           // the keys of Awaiting, exchanged with releases that lack that field
	Chain    []byte
	Applied  uint64
}

// proceed ends a view change without the members that did not send a hello in time.
type proceed struct{ Key string }

// audit carries the hash of the sender's state at the previous audit, and the number of events that its
// manager had applied then.
type audit struct {
	Hash    string
	Applied uint64
}

// resync requests a snapshot. A replica sends it when an audit shows that its state differs.
type resync struct{ Key string }

// evict removes a member whose cmand still runs but has stopped sending heartbeats. From this message on,
// that cmand counts as dead.
type evict struct {
	Node        cluster.NodeID
	Incarnation uint64 // identifies the run of cmand that stopped sending
}

// plain is a fast path for a message that contains only an Event, which it decodes in one pass. It returns
// false for any other message.
func (m *Message) plain(data []byte) bool {
	text, ok := bytes.CutPrefix(data, []byte(`{"Event":`))
	text, end := bytes.CutSuffix(text, []byte("}"))
	if !ok || !end {
		return false
	}
	ev, err := rgmanager.DecodeEvent(text)
	if err != nil {
		return false // the general decoder reports the error
	}
	m.Event, m.event = text, ev
	return true
}

// beat is a fast path for a message that contains only a Beat, as most do. It avoids the cost of the JSON
// decoder, and returns false for any other message.
func (m *Message) beat(data []byte) bool {
	text, ok := bytes.CutPrefix(data, []byte(`{"Beat":`))
	text, end := bytes.CutSuffix(text, []byte("}"))
	at, err := strconv.ParseInt(string(text), 10, 64)
	if ok = ok && end && err == nil; ok {
		m.Beat = at
	}
	return ok
}
