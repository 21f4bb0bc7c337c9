package vmrecord

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// A node's basis for a VM lists the latest generations that its libvirt has or has continued. A restore
// of the system disk takes libvirt and the basis back together. One rule therefore protects a record from a restored
// holder:
//
//	The holder's libvirt is the source of the record only if the guest runs there, or the newest generation is in its basis.

const (
	// basisFile has the basis as of the last proposal. It matters if cmand ends before it has stored that generation.
	basisFile = "basis"
	// basisLength allows for proposals that a change of membership has kept from some nodes.
	basisLength = 8
	// basisTime is how long a proposal waits for basisFile, so that a slow disk does not hold up replication.
	basisTime = 3 * time.Second
)

// generation identifies a generation before the cluster has numbered it. The time tells an undone change from the
// state before it.
type generation struct {
	Hash     string
	Modified int64
}

func generationOf(v cluster.RecordVersion) generation { return generation{v.Hash, v.Modified} }

type basisContent struct {
	Format      int
	Generations []generation
}

// loadBasis reads the basis of a VM. `current` is the stored generation, which belongs to the basis if this node has
// created it. That also gives a basis to the records of release 0.7 and of a cluster backup.
func (s *Store) loadBasis(service string, current Encoded) error {
	basis, err := readBasis(s.files, service)
	if own := generationOf(current.Version); current.Version.Holder == s.local && !current.outsideBasis && !slices.Contains(basis, own) {
		basis = append(basis, own)
	}
	s.basis[service] = basis
	return err
}

func readBasis(files Files, service string) ([]generation, error) {
	data, err := files.Read(service, basisFile)
	var content basisContent
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case json.Unmarshal(data, &content) != nil || content.Format != format:
		return nil, fmt.Errorf("%s:1: not a list of generations in format %d", files.Path(service, basisFile), format)
	}
	return content.Generations, nil
}

// extendBasis adds a generation to the basis of a VM. If the file cannot be written, the addition lasts until cmand
// ends, or for good once Flush has stored that generation.
func (s *Store) extendBasis(ctx context.Context, service string, g generation) {
	s.mu.Lock()
	basis, stored := s.basis[service], generationOf(s.stored[service])
	known := slices.Contains(basis, g)
	if !known {
		if len(basis) >= basisLength {
			oldest := slices.IndexFunc(basis, func(g generation) bool { return g != stored })
			basis = slices.Delete(basis, oldest, oldest+1)
		}
		s.basis[service] = append(basis, g)
	}
	s.mu.Unlock()
	if known {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, basisTime)
	defer cancel()
	// The error is ignored, because Flush reports a failing disk.
	_, _ = wait.Call(ctx, func(ctx context.Context) (struct{}, error) { return struct{}{}, s.writeBasis(ctx, service) })
}

func (s *Store) writeBasis(ctx context.Context, service string) error {
	select {
	case s.writing <- struct{}{}:
		defer func() { <-s.writing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	s.mu.Lock()
	data, err := json.Marshal(basisContent{format, s.basis[service]})
	s.mu.Unlock()
	if err != nil {
		return err
	}
	return s.files.Write(service, basisFile, data)
}

// holds reports whether this node has created a generation, and its libvirt has not gone back since.
func (s *Store) holds(service string, v cluster.RecordVersion) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return v.Holder == s.local && slices.Contains(s.basis[service], generationOf(v))
}

// lost reports whether this node has created a generation, but its libvirt has gone back to an earlier state.
func (s *Store) lost(service string, v cluster.RecordVersion) bool {
	return v.Holder == s.local && !s.holds(service, v)
}
