package rgmanager

import (
	"fmt"

	"fangnetz/internal/model/cluster"
)

// RecordData is one generation of a VM record in transit.
type RecordData struct {
	Service string
	Version cluster.RecordVersion
	Sealed  []byte // the encrypted payload; the manager passes it on and does not keep it
}

type (
	// RecordChanged proposes the next generation of a VM record. Without a Hash it only
	// reports or clears a Problem.
	RecordChanged struct {
		Node     cluster.NodeID
		Service  string
		Hash     string
		Sealed   []byte
		Modified int64
		Running  bool   // the VM runs on Node
		Edit     bool   // Node is not the holder, and the VM was edited there
		Partial  bool   // Node's libvirt lacks some of the state, so Node does not become the holder
		Problem  string // why Node cannot record the VM
		// OnlyMoved is set if the VM would start identically from the previous generation.
		OnlyMoved bool `json:",omitempty"`
	}

	// RecordRestored asks to make an archived copy the newest generation. The manager responds with a
	// Reply.
	RecordRestored struct {
		ID, By, Copy string
		Change       RecordChanged
	}

	// RecordsReported is the result of StoreRecords and SendRecords. With a Key, it is the
	// complete inventory of a node that has joined.
	RecordsReported struct {
		Node    cluster.NodeID
		Key     []byte                           `json:",omitempty"` // the public key for Sealed
		Stored  map[string]cluster.RecordVersion `json:",omitempty"` // on Node's disk, by service
		Missing []string                         `json:",omitempty"` // services whose record Node requests
		Sent    []RecordData                     `json:",omitempty"`
	}
)

type (
	// StoreRecords tells a node to store records. The node responds with RecordsReported.
	StoreRecords struct {
		On      cluster.NodeID // 0 means every node
		Records []RecordData
		Resent  bool // the records were requested, and must not be requested again immediately
	}

	// SendRecords tells a node to send records that other nodes lack. The node responds with
	// RecordsReported.
	SendRecords struct {
		On       cluster.NodeID
		Services []string
	}
)

func (RecordChanged) kind() string   { return "record changed" }
func (RecordRestored) kind() string  { return "record restored" }
func (RecordsReported) kind() string { return "records reported" }

func (e RecordChanged) String() string {
	return fmt.Sprintf("record of %s changed on %d", e.Service, e.Node)
}

func (e RecordRestored) String() string {
	return fmt.Sprintf("restore record %s of %s from %d", e.Copy, e.Change.Service, e.Change.Node)
}

func (e RecordsReported) String() string {
	return fmt.Sprintf("records on %d: %d stored, %d missing, %d sent", e.Node, len(e.Stored), len(e.Missing), len(e.Sent))
}

func (a StoreRecords) Node() cluster.NodeID { return a.On }
func (a SendRecords) Node() cluster.NodeID  { return a.On }

func (a StoreRecords) String() string { return fmt.Sprintf("store %d records", len(a.Records)) }
func (a SendRecords) String() string {
	return fmt.Sprintf("send %d records from %d", len(a.Services), a.On)
}
