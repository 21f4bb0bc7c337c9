// Package vmrecord stores and compares VM records, which let a VM start on any node with its current
// state. A record contains everything that libvirt keeps for one VM on one host: the definition, the disk
// chains, the UEFI variables, the swtpm state, and the snapshot and checkpoint metadata. Each version of a
// record is called a generation. The holder is the node whose libvirt has that state.
//
// Package rgmanager decides which generation is the newest and which node may change it.
// Package hypervisor reads and writes libvirt's state. Records contain secrets: never log them.
package vmrecord

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"unicode/utf8"

	"fangnetz/internal/model/domxml"
)

const (
	// MaxPayload is the size limit of an encoded record, in bytes.
	MaxPayload = 8 << 20
	// MaxFile is the size limit of one state file, in bytes. An AArch64 variable store has 64 MiB.
	MaxFile = 64 << 20
	// maxCommas bounds the number of JSON values in a record, each of which can take 100 bytes when it is decoded.
	maxCommas = 1 << 20
	// compressAbove is the smallest payload that is worth compressing.
	compressAbove = 1 << 10
)

// ErrUnrecordable reports that the state exists but cannot be put into a record. It distinguishes that
// case from an unresponsive libvirt.
var ErrUnrecordable = errors.New("cannot record the state of the VM")

// ErrIncomplete reports that a new generation contains the last readable UEFI variables and TPM state instead
// of the current ones. Unlike ErrUnrecordable, it does not prevent other nodes from starting the VM.
var ErrIncomplete = errors.New("the record has the last readable UEFI variables and TPM state")

// Record is the state of one VM. The zero value is an empty record.
type Record struct {
	UUID string
	// Definition is the persistent domain XML, or the running configuration of a transient domain. It has passed
	// domxml.Portable.
	Definition string
	Transient  bool `json:",omitempty"`
	// Libvirt is the version of the libvirt that ran the VM last. Releases before 0.10 do not write it.
	Libvirt uint32 `json:",omitempty"`
	// Disks are the writable disks that the VM last ran on.
	Disks   []Disk     `json:",omitempty"`
	Storage StorageMap `json:"Places,omitempty"` // empty in a record of release 0.3 or 0.4
	Chains  Chains     `json:",omitzero"`
	// Drives and Cards are those of the VM's last run. Releases before 0.12 write neither these fields nor Chains.
	Drives []Drive       `json:",omitempty"`
	Cards  []domxml.Card `json:",omitempty"`
	// File describes the XML file from which cluster.conf creates the VM. Without one, only Former is set.
	File FileState `json:",omitzero"`
	// NVRAM and TPM are nil if the VM has no such device, or if its state is on a shared file system.
	NVRAM *State `json:",omitempty"`
	TPM   *State `json:",omitempty"`
	// Unreadable is set if the holder could not read the UEFI variables or the TPM state. NVRAM and TPM then
	// hold the last readable state, which may be outdated.
	Unreadable bool `json:",omitempty"`
	// Ejected lists the CD images that one start leaves out. It is not stored.
	Ejected []string `json:"-"`
	// LeftOut lists the temporary disks that the start of the last run has left out. Releases before 0.13 do not write it.
	LeftOut []string `json:",omitempty"`
	Metadata
}

// State is a state file or a directory of state files.
type State struct {
	Path string
	// Identity is the inode number and birth time of Path. A node that finds the same
	// identity sees the same storage, whatever its file system type.
	Identity    string `json:",omitempty"`
	Modified    int64  // newest modification time, in milliseconds since the epoch
	User, Group string
	// Files maps names in the directory Path to their content. The name "." is Path itself.
	// It is empty if the state does not exist on the host.
	Files map[string][]byte
}

// Metadata lists snapshots and checkpoints, parents first.
type Metadata struct {
	Snapshots   []Snapshot `json:",omitempty"`
	Checkpoints []Snapshot `json:",omitempty"`
}

// Snapshot is libvirt's description of a snapshot or checkpoint.
type Snapshot struct {
	Name, XML string
	Current   bool `json:",omitempty"`
}

// Empty reports whether there are no snapshots and no checkpoints.
func (m Metadata) Empty() bool { return len(m.Snapshots)+len(m.Checkpoints) == 0 }

// Exists reports whether there is any state.
func (s *State) Exists() bool { return s != nil && len(s.Files) > 0 }

// Supersedes reports whether s is the same file or directory that `recorded` was read from, and is at least
// as new.
func (s *State) Supersedes(recorded *State) bool {
	if !s.Exists() || !recorded.Exists() {
		return false
	}
	return s.Identity != "" && s.Identity == recorded.Identity && s.Modified >= recorded.Modified
}

// String keeps the content out of logs and error messages.
func (r Record) String() string { return "VM record " + r.UUID }

// compressors reuses gzip writers, because a new one allocates 800 KiB and Keeper.Refresh encodes records
// often.
var compressors = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}

// Encode returns the payload that is hashed, stored and sent. Equal records have equal payloads, except that another
// release of Go can compress them differently. The holder then publishes one more generation.
func (r Record) Encode() ([]byte, error) {
	plain, err := json.Marshal(r)
	if err != nil || len(plain) <= compressAbove {
		return plain, err
	}
	if !decodable(plain) {
		return nil, fmt.Errorf("%w: it is too large; delete old snapshots or checkpoints", ErrUnrecordable)
	}
	var packed bytes.Buffer
	w := compressors.Get().(*gzip.Writer)
	defer compressors.Put(w)
	w.Reset(&packed)
	_, err = w.Write(plain)
	if err = errors.Join(err, w.Close()); err != nil {
		return nil, err
	}
	if packed.Len() > MaxPayload {
		return nil, fmt.Errorf("%w: it takes %d bytes compressed and the limit is %d; delete old snapshots or checkpoints", ErrUnrecordable, packed.Len(), MaxPayload)
	}
	return packed.Bytes(), nil
}

// Decode reads a payload. Its error does not quote the payload.
func Decode(payload []byte) (Record, error) {
	var err error
	if !bytes.HasPrefix(payload, []byte("{")) {
		var packed *gzip.Reader
		if packed, err = gzip.NewReader(bytes.NewReader(payload)); err == nil {
			payload, err = io.ReadAll(io.LimitReader(packed, 4*MaxFile))
		}
	}
	var r Record
	if err != nil || !decodable(payload) || json.Unmarshal(payload, &r) != nil {
		return Record{}, errors.New("the VM record is corrupt")
	}
	r.Definition = domxml.Portable(r.Definition)            // releases before 0.10 store libvirt's own text
	if r.Chains.Overlays == nil && len(r.File.Former) > 0 { // releases before 0.12 note no merged overlays
		r.Chains.Accepted = true
	}
	return r, nil
}

// decodable reports whether decoding a record's JSON takes not much more memory than its length. The decoder would
// replace each byte of invalid UTF-8 with three.
func decodable(plain []byte) bool {
	return len(plain) <= 4*MaxFile && bytes.Count(plain, []byte(",")) <= maxCommas && utf8.Valid(plain)
}

// Hash returns the first 128 bits of a payload's SHA-256 sum, in hexadecimal.
func Hash(payload []byte) string {
	sum := sha256.Sum256(payload)
	return hex.EncodeToString(sum[:16])
}
