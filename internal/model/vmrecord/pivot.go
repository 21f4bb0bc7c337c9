package vmrecord

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
)

// Another tool can switch a guest to another image while its host is cut off, as in a snapshot or its commit. A failover
// then uses the recorded image, which lacks the later writes. The host therefore remembers each pivot until the cluster
// has recorded it. If the run has ended first, the pivot is lost, and the administrator must hear of it.

// pivotsFile has the unrecorded pivots of a VM.
const pivotsFile = "pivots"

// pivot says that a guest on this node has written to another image than its record named.
type pivot struct {
	Target, Image string
	Ended         bool `json:",omitempty"` // that run is over
}

type pivotsContent struct {
	Format int
	Pivots []pivot
}

// pivots is what a Store knows about one VM.
type pivots struct {
	current, saved []pivot
	judged         string // the leftover definition that was examined last
}

// LostPivot is a disk that has continued on the image Recorded, although the guest had switched to Written.
type LostPivot struct{ Target, Written, Recorded string }

func (s *Store) loadPivots(service string) error {
	data, err := s.files.Read(service, pivotsFile)
	var content pivotsContent
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case json.Unmarshal(data, &content) != nil || content.Format != format:
		return fmt.Errorf("%s:1: not a list of images in format %d", s.files.Path(service, pivotsFile), format)
	}
	s.pivots[service] = pivots{current: content.Pivots, saved: content.Pivots}
	return nil
}

func (s *Store) changePivots(service string, change func(*pivots)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.pivots[service]
	p.current = slices.Clone(p.current)
	change(&p)
	s.pivots[service] = p
}

// Pivoted returns the VMs that have an unrecorded pivot on this node, or a file with one.
func (s *Store) Pivoted() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.pivots)), func(service string) bool {
		return len(s.pivots[service].current)+len(s.pivots[service].saved) == 0
	})
}

// SavePivots writes the pivots of a VM if they have changed.
func (s *Store) SavePivots(service string) error {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	s.mu.Lock()
	p := s.pivots[service]
	s.mu.Unlock()
	if slices.Equal(p.current, p.saved) {
		return nil
	}
	data, err := json.Marshal(pivotsContent{format, p.current})
	if err == nil {
		err = s.files.Write(service, pivotsFile, data)
	}
	if err == nil {
		s.changePivots(service, func(now *pivots) { now.saved = p.current })
	}
	return err
}

// imageOf returns the image that a disk last ran on, or "".
func (r Record) imageOf(target string) string {
	if i := slices.IndexFunc(r.Disks, func(d Disk) bool { return d.Target == target }); i >= 0 {
		return r.Disks[i].Source
	}
	return ""
}

// continuesOn reports whether the VM runs on the image of a pivot, or would start there.
func (r Record) continuesOn(p pivot) bool {
	overruled := slices.ContainsFunc(r.Disks, func(d Disk) bool { return d.Outdated == p.Image })
	return r.imageOf(p.Target) == p.Image || r.namedImages()[p.Target] == p.Image && !overruled
}

// FollowPivots looks at a VM while this node cannot publish its record.
func (k Keeper) FollowPivots(ctx context.Context, svc conf.Service) {
	base := k.newest(&svc).Record
	if local, err := k.read(ctx, svc, base); err == nil && !local.InTransition {
		k.notePivots(svc, local, base)
	}
}

// notePivots takes each observation of a VM. A paused guest has not written to its new image, as in a disk move.
func (k Keeper) notePivots(svc conf.Service, local Local, base Record) {
	k.Store.changePivots(svc.FullName(), func(p *pivots) {
		if !local.Running {
			for i := range p.current {
				p.current[i].Ended = true
			}
			return
		}
		for _, d := range local.Disks {
			i := slices.IndexFunc(p.current, func(o pivot) bool { return o.Target == d.Target && !o.Ended })
			switch recorded := base.imageOf(d.Target); {
			case i >= 0:
				p.current[i].Image = d.Source
			case recorded != "" && recorded != d.Source && !local.Paused:
				p.current = append(p.current, pivot{Target: d.Target, Image: d.Source})
			}
		}
	})
}

// noteUnseenPivots finds the pivots that no cmand has seen, on a former holder. libvirt makes them in the persistent
// definition too. Only a step within one chain counts, because any other change may be an edit.
func (k Keeper) noteUnseenPivots(svc conf.Service, local Local) {
	isNew := false
	k.Store.changePivots(svc.FullName(), func(p *pivots) { isNew, p.judged = p.judged != local.Definition, local.Definition })
	if !isNew {
		return
	}
	last, wasHolder := k.installed(svc)
	if !wasHolder || last.Definition == local.Definition {
		return
	}
	if _, archivedAs, err := k.Store.localCopy(svc.FullName(), local); err != nil || archivedAs != "" {
		return // an earlier cmand has examined it
	}
	domain, _ := domxml.Parse(local.Definition) // an invalid definition has no disks
	for _, d := range last.Disks {
		i := domain.DiskIndex(d.Target)
		if i < 0 || domain.Disks[i].Image() == d.Outdated {
			continue
		}
		found := pivot{Target: d.Target, Image: domain.Disks[i].Image(), Ended: true}
		covered := slices.ContainsFunc(domain.Disks[i].Chain()[1:], func(b domxml.Disk) bool { return b.Image() == d.Source })
		if covered || slices.Contains(d.Backing, found.Image) {
			k.Store.changePivots(svc.FullName(), func(p *pivots) { p.current = append(p.current, found) })
			// The definition is archived next, and no later cmand examines it again. The daemon repeats a failed write.
			_ = k.Store.SavePivots(svc.FullName())
		}
	}
}

// dropRecorded forgets the pivots that a record of the whole cluster has.
func (s *Store) dropRecorded(service string, r Record) {
	s.changePivots(service, func(p *pivots) { p.current = slices.DeleteFunc(p.current, r.continuesOn) })
}

// TakeLostPivots compares the pivots of a VM with a record that no later quorum can miss. It returns each lost one once.
func (s *Store) TakeLostPivots(service string, durable Record) (lost []LostPivot) {
	s.dropRecorded(service, durable)
	s.changePivots(service, func(p *pivots) {
		for _, o := range p.current {
			if l := (LostPivot{o.Target, o.Image, durable.imageOf(o.Target)}); o.Ended && l.Recorded != "" && !slices.Contains(lost, l) {
				lost = append(lost, l)
			}
		}
		p.current = slices.DeleteFunc(p.current, func(o pivot) bool { return o.Ended })
	})
	return lost
}
