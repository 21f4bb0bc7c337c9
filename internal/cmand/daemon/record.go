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

// Record is what a node has to know after a crash, in one file (claim.json in the
// state directory): which node may form a cluster rests on it (replica.Claim). It is
// durable before anything is done in a new quorum.
type Record struct {
	Cluster      string          // name of the cluster that Epoch, Version and Members are of
	epoch.Epochs                 // of the latest quorums with this node; zero: none
	Version      int             // config_version in force there, when last seen
	Members      cluster.NodeIDs // of that quorum
	Host         string          // Self.Host when cmand ran last; empty: never
	Clean        bool            // cmand has left since, in good order
}

// recordSize is the size of the file in bytes. It is always the same, and that of
// a disk's sector: a full disk takes a new record in the place of the old
// (atomicfile.Disk.Overwrite).
const recordSize = 512

// text is the record as the file has it. One that is longer than recordSize, of
// more than a hundred members, needs a disk with room.
func (r Record) text() ([]byte, error) {
	text, err := json.Marshal(r)
	if pad := recordSize - len(text) - 1; pad > 0 {
		text = append(text, bytes.Repeat([]byte(" "), pad)...)
	}
	return append(text, '\n'), err
}

// After returns the record that a Persist writes. host is the current Self.Host. If the Persist only
// establishes the recorded quorum, the other fields stay: the active version may not be on disk yet.
func (r Record) After(a local.Persist, host string) Record {
	if a.Config == "" && a.Promised != 0 && a.Promised == r.Promised && a.Cluster == r.Cluster {
		r.Epochs = a.Epochs
		return r
	}
	return Record{Cluster: a.Cluster, Epochs: a.Epochs, Version: a.Version, Members: a.Members, Host: host}
}

// Unclean reports whether the host went down while cmand ran: its power was cut,
// perhaps by a fence.
func (r Record) Unclean(host string) bool { return !r.Clean && r.Host != "" && r.Host != host }

// Claim returns the epochs that a node with this cluster.conf may claim. There are none
// without one, and when the record is of another cluster. No quorum was established when the
// file is older than the one that was in force there: one from a backup, or an update that could
// not be written. Its holder must not bring it to the others as the latest.
func (r Record) Claim(c *conf.Config) (claimed epoch.Epochs, why string) {
	switch {
	case r.Latest() == 0 || c == nil || c.Name != r.Cluster:
		return epoch.Epochs{}, ""
	case c.Version < r.Version:
		return epoch.Epochs{Promised: r.Latest()}, fmt.Sprintf("cluster.conf has config_version %d, but version %d was active when this node last had quorum; the other nodes' configuration takes precedence", c.Version, r.Version)
	}
	return r.Epochs, ""
}

// InForce reports whether a cluster.conf is the one that was in force in the latest quorum
// with this node, and not an edit.
func (r Record) InForce(c *conf.Config) bool {
	return r.Latest() != 0 && c != nil && c.Name == r.Cluster && c.Version == r.Version
}

func recordFile(o Options) string { return filepath.Join(o.StateDir, "claim.json") }

// readRecord reads the file. Without one it is made of the files of an earlier
// release; a damaged one is as none. It reports whether the file says the same.
func readRecord(o Options) (r Record, written bool) {
	text, err := os.ReadFile(recordFile(o))
	if errors.Is(err, fs.ErrNotExist) {
		return earlierRecord(o), false
	}
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil {
		o.Log.Error("cannot read the quorum record; it is unknown whether this node was in the last quorum", "file", recordFile(o), "err", err)
		return Record{}, false
	}
	return r, true
}

// earlierFiles are those of the release before: the epoch with the cluster's name,
// and two that were there while cmand took part, of which a boot removed one.
func earlierFiles(o Options) (epoch, durable, fleeting string) {
	return filepath.Join(o.StateDir, "epoch"), filepath.Join(o.StateDir, "running"), filepath.Join(o.RunDir, "running")
}

// earlierRecord is what the files of an earlier release come to.
func earlierRecord(o Options) Record {
	epoch, durable, fleeting := earlierFiles(o)
	r := Record{Clean: true}
	if _, err := os.Stat(durable); err == nil {
		r.Clean, r.Host = false, "before"
		if _, err := os.Stat(fleeting); err == nil {
			r.Host = o.Self.Host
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

// remember changes the record and makes it durable. It may take as long as the
// disk does; a later call waits for an earlier one.
func (s *stateFiles) remember(change func(*Record)) error {
	s.recording <- struct{}{}
	defer func() { <-s.recording }()
	next := s.record
	change(&next)
	if s.recorded && reflect.DeepEqual(next, s.record) {
		return nil
	}
	text, err := next.text()
	if err != nil {
		return err
	}
	path := recordFile(*s.o)
	if s.o.Disk.WriteFile(path, text, 0o644) != nil && s.o.Disk.Overwrite(path, text) != nil {
		if err := s.writeVital(path, text, 0o644); err != nil {
			return fmt.Errorf("cannot save the quorum record: %w", err)
		}
	}
	s.record, s.recorded = next, true
	epoch, durable, fleeting := earlierFiles(*s.o)
	for _, path := range []string{epoch, durable, fleeting} {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.o.Log.Warn("cannot remove a file of an earlier release", "err", err)
		}
	}
	return nil
}

// begun notes that cmand takes part. Without that note the next start does not know that
// it follows a power cut: of two nodes, one may then fence the other for nothing, or wait
// for it. No machine runs twice for that. So a disk that fails does not keep the node out
// of its cluster, which would fence it with all that runs there.
func (s *stateFiles) begun(ctx context.Context) {
	err := inTime(ctx, persistTime, func(context.Context) error {
		return s.remember(func(r *Record) { r.Host, r.Clean = s.o.Self.Host, false })
	})
	if err != nil && ctx.Err() == nil {
		s.o.Log.Warn("cannot record that cmand is running; the next start may not detect a power failure", "err", err)
	}
}

// left notes that cmand has left in good order.
func (s *stateFiles) left() {
	err := inTime(context.Background(), filesTime, func(context.Context) error {
		return s.remember(func(r *Record) { r.Clean = true })
	})
	if err != nil {
		s.o.Log.Warn("cannot record the clean shutdown; the next start will assume a crash", "err", err)
	}
}
