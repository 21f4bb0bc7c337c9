package vmrecord

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"

	"fangnetz/internal/model/cluster"
)

const (
	// Current is the ID (the file name) of the newest stored generation, or version, of a VM record.
	Current = "current"
	// installedFile names the file with the last generation that this node ran or tried to start. The file
	// exists until the VM's definition has been removed from this node's libvirt.
	installedFile = "installed"
)

// Store holds one node's copies of all VM records, by service name. A received generation is usable before it
// is written, so a slow or full disk does not delay a start. A Store is safe for concurrent use.
type Store struct {
	renames sync.Map // the VM renames that have been logged, as pairs of former and current name
	failing sync.Map // services whose last Flush has failed

	files Files
	local cluster.NodeID

	writing chan struct{} // a mutex that is held while files are written

	mu           sync.Mutex
	stored       map[string]cluster.RecordVersion // the versions on disk, by service
	fingerprints map[string]fingerprint           // UUID and disk images of each stored record, by service
	basis        map[string][]generation          // see basis.go
	pivots       map[string]pivots                // see pivot.go
	unsaved      map[string]Encoded               // received but not yet written; newer than stored
	received     chan struct{}                    // closed and replaced by Receive, to wake Await
}

// Open reads the index of the store. The store is usable even if Open returns an error: it then lacks the
// unreadable records, and other nodes send them again.
func Open(files Files, local cluster.NodeID) (*Store, error) {
	s := &Store{files: files, local: local, writing: make(chan struct{}, 1), fingerprints: map[string]fingerprint{}, pivots: map[string]pivots{},
		stored: map[string]cluster.RecordVersion{}, basis: map[string][]generation{}, unsaved: map[string]Encoded{}, received: make(chan struct{})}
	services, failed := files.Services()
	for _, service := range services {
		e, err := readRecord(files, service, Current)
		if err == nil {
			s.stored[service], s.fingerprints[service] = e.Version, e.fingerprint
		} else if !errors.Is(err, fs.ErrNotExist) {
			failed = errors.Join(failed, err)
		}
		failed = errors.Join(failed, s.loadBasis(service, e), s.loadPivots(service))
	}
	return s, failed
}

// Versions returns the versions that are on disk.
func (s *Store) Versions() map[string]cluster.RecordVersion {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.stored)
}

// Leftovers returns the services whose VM definition this node has yet to remove from its libvirt.
func (s *Store) Leftovers() []string {
	services, _ := s.files.Services() // Ignore the error, because Open has already reported it.
	return slices.DeleteFunc(services, func(service string) bool {
		names, _ := s.files.List(service)
		return !slices.Contains(names, installedFile)
	})
}

// Has reports whether Load would return version v or a newer one.
func (s *Store) Has(service string, v cluster.RecordVersion) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.has(service, v)
}

func (s *Store) has(service string, v cluster.RecordVersion) bool {
	return s.stored[service].Compare(v) >= 0 || s.unsaved[service].Version.Compare(v) >= 0
}

// Hash identifies the content that Load would return. It is empty if there is no record.
func (s *Store) Hash(service string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return cmp.Or(s.unsaved[service].Version.Hash, s.stored[service].Hash)
}

// Await blocks until the store has version v or a newer one, or until ctx is done.
func (s *Store) Await(ctx context.Context, service string, v cluster.RecordVersion) {
	for {
		s.mu.Lock()
		has, received := s.has(service, v), s.received
		s.mu.Unlock()
		if has {
			return
		}
		select {
		case <-received:
		case <-ctx.Done():
			return
		}
	}
}

// Receive accepts a generation in memory, unless the store already has it or a newer one. Flush writes it.
func (s *Store) Receive(service string, e Encoded) error {
	if Hash(e.Payload) != e.Version.Hash {
		return fmt.Errorf("generation %d of %s: checksum mismatch", e.Version.Generation, service)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.has(service, e.Version) {
		s.unsaved[service] = e
		close(s.received)
		s.received = make(chan struct{})
	}
	return nil
}

// Flush writes the newest received generation, archives the one that it replaces, and returns
// the version on disk.
func (s *Store) Flush(service string) (cluster.RecordVersion, error) {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	s.mu.Lock()
	next, unsaved := s.unsaved[service]
	stored := s.stored[service]
	s.mu.Unlock()
	if !unsaved {
		return stored, nil
	}
	successor, err := Decode(next.Payload)
	if err != nil {
		return stored, err
	}
	next.fingerprint, next.outsideBasis = successor.fingerprint(), s.lost(service, next.Version)
	if err := s.archiveCurrent(service, Copy{Current, next.Version, successor}); err != nil {
		return stored, err
	}
	if err := writeRecord(s.files, service, Current, next); err != nil {
		return stored, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stored[service], s.fingerprints[service] = next.Version, next.fingerprint
	if s.unsaved[service].Version == next.Version {
		delete(s.unsaved, service)
	}
	return next.Version, nil
}

// BeginsFailing records the result of a Flush. It reports true if this Flush failed and the previous one did
// not.
func (s *Store) BeginsFailing(service string, err error) bool {
	if err == nil {
		s.failing.Delete(service)
		return false
	}
	_, repeated := s.failing.LoadOrStore(service, true)
	return !repeated
}

// Load returns the newest generation; it is zero if there is none. If the file is unreadable, the store drops
// that generation from its index, so that it can receive the generation again from another node.
func (s *Store) Load(service string) (Encoded, error) {
	s.mu.Lock()
	e, unsaved := s.unsaved[service]
	stored := s.stored[service]
	s.mu.Unlock()
	if unsaved || stored.IsZero() {
		return e, nil
	}
	e, err := readRecord(s.files, service, Current)
	if err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.stored[service] == stored {
			delete(s.stored, service)
		}
	}
	return e, err
}

// Newest is Load followed by Decode.
func (s *Store) Newest(service string) (Copy, error) {
	e, err := s.Load(service)
	if err != nil || e.Version.IsZero() {
		return Copy{}, err
	}
	r, err := Decode(e.Payload)
	return Copy{Current, e.Version, r}, err
}

// CheckWritable returns an error unless the disk could store another generation of a record, and archive the last.
func (s *Store) CheckWritable(service string) error {
	const scratch, margin = ".probe", 64 << 10
	current, _ := s.Load(service) // it only gives the size
	if err := s.files.Write(service, scratch, make([]byte, 2*len(current.Payload)+margin)); err != nil {
		return fmt.Errorf("cmand cannot store the VM record: %w", err)
	}
	return s.files.Remove(service, scratch)
}
