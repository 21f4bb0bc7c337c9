package daemon

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"

	"fangnetz/internal/core/epoch"
	"fangnetz/internal/core/local"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// StoredClaim is the quorum state that a node needs after a crash. It is stored in claim.json in the state
// directory, and determines which node may form a cluster (replica.Claim). The record is durable before the
// node acts in a new quorum.
type StoredClaim struct {
	Cluster      string          // name of the cluster to which Epochs, Version and Members belong
	epoch.Epochs                 // the promised and the established epoch; zero if this node never had quorum
	Version      int             // the last config_version that this node saw active in that quorum
	Members      cluster.NodeIDs // members of that quorum
	BootID       string          `json:"Host"` // the host's boot ID when cmand last ran; empty if it never did
	Clean        bool            // whether the last run of cmand left the cluster gracefully
}

// claimSize is the size of the file in bytes. It is constant and equals one disk sector, so that the record
// can be overwritten in place on a full disk (atomicfile.Disk.Overwrite).
const claimSize = 512

// text encodes the record, padded to claimSize. With more than about a hundred members it is longer, and
// writing it needs free space.
func (r StoredClaim) text() ([]byte, error) {
	text, err := json.Marshal(r)
	if pad := claimSize - len(text) - 1; pad > 0 {
		text = append(text, bytes.Repeat([]byte(" "), pad)...)
	}
	return append(text, '\n'), err
}

// After returns the record that a Persist task writes. host is the current boot ID. If the task carries no
// cluster.conf and only marks the promised epoch as established, only the epochs change. Version then stays,
// because that cluster.conf may not be on disk yet.
func (r StoredClaim) After(a local.Persist, host string) StoredClaim {
	if a.Config == "" && a.Promised != 0 && a.Promised == r.Promised && a.Cluster == r.Cluster {
		r.Epochs = a.Epochs
		return r
	}
	return StoredClaim{Cluster: a.Cluster, Epochs: a.Epochs, Version: a.Version, Members: a.Members, BootID: host}
}

// Unclean reports whether the host went down while cmand was running, for example because it was fenced.
// host is the current boot ID.
func (r StoredClaim) Unclean(host string) bool { return !r.Clean && r.BootID != "" && r.BootID != host }

// Claim returns the epochs that a node with the configuration c may claim. There are none if c is nil or the
// record belongs to another cluster.
//
// If c is older than the version that was active in the recorded quorum, the node may claim no established
// epoch, and the second result is a warning. Such a file comes from a backup or from an update that could
// not be written. The node must not present that file to the others as the latest.
func (r StoredClaim) Claim(c *conf.Config) (claimed epoch.Epochs, why string) {
	switch {
	case r.Latest() == 0 || c == nil || c.Name != r.Cluster:
		return epoch.Epochs{}, ""
	case c.Version < r.Version:
		return epoch.Epochs{Promised: r.Latest()}, fmt.Sprintf("cluster.conf has config_version %d, but version %d was active when this node last had quorum; a newer configuration on another node takes precedence", c.Version, r.Version)
	}
	return r.Epochs, ""
}

// WasActive reports whether c is the configuration that was active in this node's latest quorum, and not an
// edit.
func (r StoredClaim) WasActive(c *conf.Config) bool {
	return r.Latest() != 0 && c != nil && c.Name == r.Cluster && c.Version == r.Version
}

func claimFile(o Options) string { return filepath.Join(o.StateDir, "claim.json") }

// readClaim reads the record. If the file is missing, it converts the files of an earlier release. A damaged
// file gives an empty record. The second result reports whether claim.json already contains the returned
// record.
func readClaim(o Options) (r StoredClaim, written bool) {
	text, err := os.ReadFile(claimFile(o))
	if errors.Is(err, fs.ErrNotExist) {
		return earlierClaim(o), false
	}
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil {
		o.Log.Error("cannot read the quorum record; it is unknown whether this node was in the last quorum", "file", claimFile(o), "err", err)
		return StoredClaim{}, false
	}
	return r, true
}

// earlierFiles returns the paths that an earlier release used instead of claim.json. The first file held the
// epoch and the cluster's name. The second and third existed while cmand was a member; a reboot removed only
// the third.
func earlierFiles(o Options) (epoch, durable, fleeting string) {
	return filepath.Join(o.StateDir, "epoch"), filepath.Join(o.StateDir, "running"), filepath.Join(o.RunDir, "running")
}

// earlierClaim converts the files of an earlier release to a StoredClaim.
func earlierClaim(o Options) StoredClaim {
	epoch, durable, fleeting := earlierFiles(o)
	r := StoredClaim{Clean: true}
	if _, err := os.Stat(durable); err == nil {
		r.Clean, r.BootID = false, "before"
		if _, err := os.Stat(fleeting); err == nil {
			r.BootID = o.Self.BootID
		}
	}
	text, err := os.ReadFile(epoch)
	if errors.Is(err, fs.ErrNotExist) {
		return r
	}
	number, name, _ := strings.Cut(strings.TrimSpace(string(text)), " ")
	if err == nil {
		r.Epoch, err = strconv.ParseUint(number, 10, 64)
	}
	if err != nil {
		o.Log.Error("cannot read the quorum record; it is unknown whether this node was in the last quorum", "file", epoch, "err", err)
		r.Epoch = 0
	}
	r.Cluster = name
	return r
}

// remember changes the record and makes it durable. It has no timeout, and waits for earlier calls.
func (s *stateFiles) remember(change func(*StoredClaim)) error {
	s.recording <- struct{}{}
	defer func() { <-s.recording }()
	next := s.claim
	change(&next)
	if s.recorded && reflect.DeepEqual(next, s.claim) {
		return nil
	}
	text, err := next.text()
	if err != nil {
		return err
	}
	path := claimFile(*s.o)
	if s.o.Disk.WriteFile(path, text, 0o644) != nil && s.o.Disk.Overwrite(path, text) != nil {
		if err := s.writeVital(path, text, 0o644); err != nil {
			return fmt.Errorf("cannot save the quorum record: %w", err)
		}
	}
	s.claim, s.recorded = next, true
	epoch, durable, fleeting := earlierFiles(*s.o)
	for _, path := range []string{epoch, durable, fleeting} {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.o.Log.Warn("cannot remove a file of an earlier release", "err", err)
		}
	}
	return nil
}

// begun records that cmand is running. A failed write is only logged. Without the record, the next start
// cannot detect a power failure. In a two-node cluster, one node may then needlessly fence or wait for the
// other, but no VM runs on both. Refusing to join would be worse: this node would be fenced, with
// everything that runs on it.
func (s *stateFiles) begun(ctx context.Context) {
	err := inTime(ctx, persistTime, func(context.Context) error {
		return s.remember(func(r *StoredClaim) { r.BootID, r.Clean = s.o.Self.BootID, false })
	})
	if err != nil && ctx.Err() == nil {
		s.o.Log.Warn("cannot record that cmand is running; the next start may not detect a power failure", "err", err)
	}
}

// left records that cmand has left the cluster gracefully.
func (s *stateFiles) left() {
	err := inTime(context.Background(), filesTime, func(context.Context) error {
		return s.remember(func(r *StoredClaim) { r.Clean = true })
	})
	if err != nil {
		s.o.Log.Warn("cannot record the clean shutdown; the next start will assume a crash", "err", err)
	}
}
