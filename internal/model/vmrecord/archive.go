package vmrecord

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/model/cluster"
)

// Replaced records are archived in files named KIND-NUMBER. The limit keptPerKind applies to each kind
// separately, so that frequent writes of a guest to its TPM cannot evict an older definition.
const (
	kindDefinition = "definition" // replaced by a generation with another definition
	kindMoved      = "moved"      // the last generation before another node ran or edited the VM
	kindState      = "state"      // any other replaced generation
	kindLocal      = "local"      // found in this node's libvirt, and different from the record
	kindUnreadable = "unreadable" // a replaced generation that this release could not read

	keptPerKind = 10
)

// Copy is a stored record.
type Copy struct {
	ID      string // the file name
	Version cluster.RecordVersion
	Record
}

// Copies returns the readable copies of a record, newest first, and an error that lists the unreadable ones.
func Copies(files Files, service string) ([]Copy, error) {
	names, failed := files.List(service)
	var copies []Copy
	for _, name := range names {
		if kind, number := splitID(name); name != Current && (number == 0 || kind == kindUnreadable) {
			continue
		}
		if c, err := Read(files, service, name); err == nil {
			copies = append(copies, c)
		} else if !errors.Is(err, fs.ErrNotExist) {
			failed = errors.Join(failed, err)
		}
	}
	slices.SortFunc(copies, func(a, b Copy) int { return cmp.Or(b.Version.Compare(a.Version), cmp.Compare(a.ID, b.ID)) })
	return copies, failed
}

// splitID splits a file name into its kind and number. number is 0 if the file is not an archived record.
func splitID(id string) (kind string, number int) {
	kind, digits, _ := strings.Cut(id, "-")
	number, _ = strconv.Atoi(digits)
	return kind, number
}

// archiveCurrent archives the newest stored generation (the file Current) before `next` replaces it. The
// caller must hold s.writing.
func (s *Store) archiveCurrent(service string, next Copy) error {
	data, err := s.files.Read(service, Current)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	old, unreadable := Read(s.files, service, Current)
	if s.holds(service, old.Version) && !s.holds(service, next.Version) {
		if err := s.files.Write(service, installedFile, data); err != nil {
			return err
		}
	}
	kind := kindState
	switch {
	case old.Version.Hash == next.Version.Hash:
		return nil
	case unreadable != nil:
		kind = kindUnreadable
	case old.Definition != next.Definition:
		kind = kindDefinition
	case old.Version.Holder != next.Version.Holder:
		kind = kindMoved
	}
	_, err = s.archive(service, kind, func(id string) error { return s.files.Write(service, id, data) })
	return err
}

// archive writes the file KIND-NUMBER with the next number, and removes all but the newest keptPerKind files
// of that kind.
func (s *Store) archive(service, kind string, write func(id string) error) (id string, err error) {
	names, err := s.files.List(service)
	if err != nil {
		return "", err
	}
	next := 1
	for _, name := range names {
		if k, number := splitID(name); k == kind {
			next = max(next, number+1)
		}
	}
	id = fmt.Sprintf("%s-%d", kind, next)
	if err := write(id); err != nil {
		return "", err
	}
	for _, name := range names {
		if k, number := splitID(name); k == kind && number <= next-keptPerKind {
			err = errors.Join(err, s.files.Remove(service, name))
		}
	}
	return id, err
}

// localCopy encodes the VM state from this node's libvirt as a record. If that state is already archived, it
// also returns the archive's ID.
func (s *Store) localCopy(service string, found Local) (e Encoded, id string, err error) {
	found.Disks, found.File = nil, FileState{} // these fields come from the cluster's record, not from libvirt
	if e.Payload, err = found.Encode(); err != nil {
		return e, "", err
	}
	e.Version = cluster.RecordVersion{Hash: Hash(e.Payload), Holder: s.local, Modified: found.Modified}
	names, err := s.files.List(service)
	for _, name := range names {
		if kind, _ := splitID(name); kind != kindLocal {
			continue
		}
		// The hashes can differ, because another release spells the same definition differently.
		kept, err := Read(s.files, service, name)
		if err == nil && kept.Version.Modified == found.Modified && kept.sameExceptLibvirt(found.Record) {
			return e, name, nil
		}
	}
	return e, "", err
}

// keepLocal archives the state that was found in libvirt, unless it is already archived.
func (s *Store) keepLocal(service string, found Local) (id string, isNew bool, err error) {
	e, id, err := s.localCopy(service, found)
	if err != nil || id != "" {
		return id, false, err
	}
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	id, err = s.archive(service, kindLocal, func(id string) error { return writeRecord(s.files, service, id, e) })
	return id, true, err
}
