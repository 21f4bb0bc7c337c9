package drbd

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"

	"fangnetz/internal/sys/atomicfile"
)

// MarkDir has a file for each resource that cmand manages. The fence-peer script also knows that path.
const MarkDir = "/run/cluster/mirrors"

const markFormat = 1

// Mark is what the next cmand of this boot and the readiness check must know about a managed resource.
type Mark struct {
	Format int
	// Promoted means that cmand demotes the resource when nothing uses it. An administrator's own promotion stays.
	Promoted bool `json:",omitempty"`
	// Unsettled means that the connection may allow two Primaries, or may have ended through cmand's doing.
	Unsettled bool `json:",omitempty"`
	// Unbound means that the replication address has been missing, after which DRBD stops connecting.
	Unbound bool `json:",omitempty"`
	// Address is the netlink.AddressID of the replication address, and Steady means that the previous reading had the
	// same. Parked means that DRBD was StandAlone for another reason, such as drbdadm disconnect or a split brain.
	Address        int64 `json:",omitempty"`
	Steady, Parked bool  `json:",omitempty"`
	// Objection is why cmand would refuse a promotion that DRBD allows.
	Objection string `json:",omitempty"`
}

// ReadMark returns nil if cmand does not manage a resource.
func ReadMark(resource string) *Mark {
	text, err := os.ReadFile(filepath.Join(MarkDir, resource))
	if err != nil {
		return nil
	}
	var m Mark
	if json.Unmarshal(text, &m) != nil || m.Format != markFormat {
		return &Mark{Unsettled: true}
	}
	return &m
}

// Write stores the mark. On a full file system it leaves an empty file, which still says that cmand manages the resource.
func (m Mark) Write(resource string) error {
	m.Format = markFormat
	text, _ := json.Marshal(m) // strings and numbers cannot fail
	file := filepath.Join(MarkDir, resource)
	if err := errors.Join(os.MkdirAll(MarkDir, 0o755), atomicfile.Replace(file, text, 0o644)); err != nil {
		return errors.Join(err, os.WriteFile(file, nil, 0o644))
	}
	return nil
}
