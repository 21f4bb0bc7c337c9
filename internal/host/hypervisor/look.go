package hypervisor

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/host/qemuproc"
	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
)

// guestImages is what libvirt and the record say about the images of a running guest.
type guestImages struct {
	at    *conn
	qemu  int
	live  *domxml.Domain
	disks []vmrecord.Disk
	used  []string // vmrecord.Record.UsedImages
}

// look is one examination of the image files of a running guest. Its methods block while the storage hangs. It does not
// change once it is complete.
type look struct {
	guestImages
	chains vmrecord.Chains
	// watched has the files and directories whose change makes the look outdated.
	watched map[string]readiness.FileState
	// settled is set if the look before has found the same. Otherwise a program may have been in the middle of its work.
	settled bool
}

func (l *look) describes(disks []vmrecord.Disk) bool {
	return slices.EqualFunc(l.disks, disks, func(a, b vmrecord.Disk) bool { return a.Source == b.Source && slices.Equal(a.Backing, b.Backing) })
}

// detachedFrom returns the disks that the guest has lost since the look. They get one more, because they may return.
func (l *look) detachedFrom(live *domxml.Domain) []domxml.Disk {
	if l.live == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(l.live.Disks), func(d domxml.Disk) bool { return live.DiskIndex(d.Target.Dev) >= 0 })
}

func (l *look) outdated(stat func(path string) readiness.FileState) bool {
	for path, state := range l.watched {
		if stat(path) != state {
			return true
		}
	}
	return !l.settled
}

// lookAt makes and stores the look that follows `last`.
func (h *Host) lookAt(guest guestImages, last *look) *look {
	l := &look{guestImages: guest, watched: map[string]readiness.FileState{}, settled: true,
		chains: vmrecord.Chains{Backing: map[string]string{}, Overlays: map[string]int64{}, Foreign: map[string]string{}}}
	keepNFSLocks(guest.qemu)
	written := sync.OnceValues(guest.writtenFiles)
	for _, d := range guest.disks {
		for _, path := range d.Backing {
			if fingerprint := l.fingerprint(path, last, written); fingerprint != "" {
				l.chains.Backing[path], l.chains.QEMU = fingerprint, guest.qemu
			}
		}
	}
	check := h.chainCheck(guest.live, last.chains, func(access func()) error { access(); return nil })
	for _, d := range slices.Concat(guest.live.Disks, last.detachedFrom(guest.live)) {
		if d.Durable() {
			l.noteOverlays(check, d)
		}
	}
	l.settled = l.settled && maps.Equal(l.watched, last.watched)
	h.looks.Store(guest.live.Name, l)
	return l
}

// fingerprint returns what a backing file must look like at the next start, or "". A file follows the guest if the guest's own
// QEMU has written to it, as in a commit. Any other change is that of a replaced template.
func (l *look) fingerprint(path string, last *look, written func() ([]string, error)) string {
	if !readiness.IsImageFile(path) {
		return ""
	}
	l.watched[path] = readiness.StatFile(path)
	files, recorded := qemuproc.OpenFiles(l.qemu), last.chains.Backing[path]
	switch verdict := files.Compare(path); {
	case verdict == qemuproc.Other, verdict == qemuproc.NoPath:
		return recorded
	case inCommit(path, l.disks, func(path string) bool { return files.Writes(diskuse.Resolve(path)) }):
		l.settled = false
		return ""
	case recorded != "" && last.settled && last.watched[path] == l.watched[path]:
		return recorded
	}
	found := readiness.Fingerprint(path)
	if found == recorded || recorded == "" || last.chains.QEMU != l.qemu || vmrecord.Merged(path, last.disks, l.disks) {
		return found
	}
	own, err := written()
	if slices.Contains(own, path) {
		return found
	}
	l.settled = l.settled && err == nil
	return recorded
}

// inCommit reports whether QEMU is writing to a backing file, or to one below it. A commit ends with a write to a header above.
func inCommit(backing string, disks []vmrecord.Disk, writes func(path string) bool) bool {
	return slices.ContainsFunc(disks, func(d vmrecord.Disk) bool {
		i := slices.Index(d.Backing, backing)
		return i >= 0 && slices.ContainsFunc(d.Backing[i:], writes)
	})
}

// writtenFiles returns the images to which the guest's QEMU has written since its start. QEMU counts that for each file, so the
// result does not depend on what cmand or libvirtd have seen.
func (g guestImages) writtenFiles() ([]string, error) {
	return query(context.Background(), g.at.monitor, g.live.Name, func(ctx context.Context, l *link) ([]string, error) {
		return withDomain(g.live.Name, func(d *libvirt.Domain) (paths []string, _ error) {
			const flags = libvirt.CONNECT_GET_ALL_DOMAINS_STATS_BACKING | libvirt.CONNECT_GET_ALL_DOMAINS_STATS_NOWAIT
			all, err := l.GetAllDomainStats([]*libvirt.Domain{d}, libvirt.DOMAIN_STATS_BLOCK, flags)
			for _, stats := range all {
				stats.Domain.Free()
				if !slices.ContainsFunc(stats.Block, func(b libvirt.DomainStatsBlock) bool { return b.AllocationSet }) {
					err = errors.New("another command to QEMU is in progress")
				}
				for _, b := range stats.Block {
					if b.Allocation > 0 { // the end of the highest write
						paths = append(paths, filepath.Clean(b.Path))
					}
				}
			}
			return paths, err
		})(ctx, l)
	})
}

// noteOverlays notes the overlays of a disk that cannot have later writes than the disk, because the guest does not use them.
// An overlay that the guest has used is known only by its time, because a script may use that file again. An empty one may be
// meant for the next snapshot.
func (l *look) noteOverlays(check readiness.ChainCheck, d domxml.Disk) {
	if dir := readiness.DirectoryOf(d); dir != "" {
		l.watched[dir] = readiness.StatFile(dir)
	}
	overlays, _ := check.Overlays(d) // these accesses have no time limit
	files := qemuproc.OpenFiles(l.qemu)
	noted := check.Recorded.Overlays[d.Image()]
	for _, o := range overlays {
		if o.Empty || files.Names(diskuse.Resolve(o.Path)) { // a snapshot may just have been made
			l.watched[o.Path] = o.FileState
			continue
		}
		noted = max(noted, o.Modified)
		if slices.Contains(l.used, o.Path) {
			l.watched[o.Path] = o.FileState
		} else {
			l.chains.Foreign[o.Path] = o.Identity
		}
	}
	l.chains.Overlays[d.Image()] = noted
}
