package rgmanager

import (
	"fmt"

	"fangnetz/internal/model/cluster"
)

// RecordData carries one generation of a VM record between nodes. A VM record holds the VM's definition, UEFI
// variables, TPM state and other metadata (package vmrecord).
type RecordData struct {
	Service string
	Version cluster.RecordVersion
	Sealed  []byte // the encrypted payload; the manager passes it on and does not keep it
}

type (
	// RecordChanged proposes the next generation of a VM record. Without a Hash it reports a Problem,
	// or confirms that the record describes the VM.
	RecordChanged struct {
		Node     cluster.NodeID
		Service  string
		Hash     string
		Sealed   []byte
		Modified int64
		Running  bool   // the VM runs on Node
		Edit     bool   // the stopped VM was edited on Node, which is not the holder (cluster.RecordVersion.Holder)
		Partial  bool   // Node's libvirt lacks some of the state, so Node does not become the holder
		Problem  string // why Node cannot save the VM's state in a record
		// OnlyMoved is set if only node-specific fields differ from the previous generation, so the VM would
		// start identically from either.
		OnlyMoved bool `json:",omitempty"`
		// Undefined is set if the holder of an unwatched record finds no such domain.
		Undefined bool `json:",omitempty" since:"20"`
	}

	// RecordRestored asks to make an archived copy of a VM record the newest generation. The manager responds
	// with a Reply.
	RecordRestored struct {
		ID, By, Copy string
		Change       RecordChanged
	}

	// RecordsReported is the result of StoreRecords and SendRecords. If Key is set, it comes from a node that
	// has just joined, and Stored lists all VM records on that node.
	RecordsReported struct {
		Node    cluster.NodeID
		Key     []byte                           `json:",omitempty"` // the public key with which records are encrypted for Node
		Stored  map[string]cluster.RecordVersion `json:",omitempty"` // the versions on Node's disk, by service
		Missing []string                         `json:",omitempty"` // services whose record Node requests
		Sent    []RecordData                     `json:",omitempty"`
	}
)

type (
	// StoreRecords tells a node to store records. The node responds with RecordsReported.
	StoreRecords struct {
		On      cluster.NodeID // 0 means every node
		Records []RecordData
		Resent  bool // the records are being sent again, so a node that cannot read one does not report it as missing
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
