package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/host/qemuproc"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/wait"
)

// A guest's disk is the file that its QEMU has open (I36). A migration's target opens the path instead.

// diskPath is an image that libvirt believes a QEMU to have open.
type diskPath struct{ target, path string }

// openDisks is one comparison of a QEMU's files with its paths.
type openDisks struct {
	pid   int
	files qemuproc.Files
	paths []diskPath // as libvirt named them while QEMU had those files
	found cluster.Discrepancy
}

// discrepancy compares the disks of a running VM with their paths. If that takes longer than `patience`, it continues in
// the background, and the previous result stands.
func (h *Host) discrepancy(ctx context.Context, c *conn, m cluster.VM, patience time.Duration) cluster.Discrepancy {
	name, pid := m.Name, h.run(c, m.Name).QEMU
	if pid == 0 {
		return cluster.Discrepancy{}
	}
	latest := func() openDisks {
		if d, ok := h.openDisks.Load(name); ok && d.(openDisks).pid == pid {
			return d.(openDisks)
		}
		return openDisks{pid: pid}
	}
	ctx, cancel := withLimit(ctx, patience)
	defer cancel()
	if leave, err := h.fileCalls.enter(ctx, "disks of "+name, patience); err == nil {
		wait.Call(ctx, func(ctx context.Context) (none struct{}, _ error) {
			defer leave()
			h.openDisks.Store(name, latest().compare(func() ([]diskPath, error) { return diskPaths(context.WithoutCancel(ctx), c, m) }))
			return none, nil
		})
	}
	return latest().found
}

// compare returns the next comparison. A difference counts only if QEMU's files and libvirt's names have stood still
// meanwhile, because a snapshot or a hot-plug changes one before the other.
func (last openDisks) compare(list func() ([]diskPath, error)) openDisks {
	now := openDisks{pid: last.pid, files: qemuproc.OpenFiles(last.pid), paths: last.paths}
	var err error
	if !slices.Equal(now.files, last.files) {
		if now.paths, err = list(); err != nil {
			return last
		}
	}
	for _, d := range now.paths {
		replaced := cluster.Discrepancy{Kind: cluster.DiskReplaced,
			Detail: fmt.Sprintf("%s was replaced while the guest ran; disk %s still uses the former image, so the guest cannot migrate", d.path, d.target)}
		switch verdict := now.files.Compare(d.path); {
		case verdict == qemuproc.Other, verdict == qemuproc.NoPath && last.found == replaced:
			now.found = replaced
		case verdict == qemuproc.Stale && now.found.Kind == "":
			now.found = cluster.Discrepancy{Kind: cluster.DiskStale,
				Detail: fmt.Sprintf("%s works, but the guest's handle of that file is stale", d.path)}
		}
	}
	if now.found.Kind == "" || now.found == last.found {
		return now
	}
	again, err := list()
	if steady := err == nil && slices.Equal(again, now.paths) && qemuproc.OpenFiles(now.pid).Same(now.files); !steady {
		return openDisks{pid: last.pid, found: last.found}
	}
	return now
}

// diskPaths returns the files and devices in the chains of a running VM's writable disks.
func diskPaths(ctx context.Context, c *conn, m cluster.VM) ([]diskPath, error) {
	return query(ctx, c.state, m.Name+"/paths", func(ctx context.Context, l *link) (paths []diskPath, err error) {
		var domain domxml.Domain
		if m.Forgotten() {
			domain, err = forgottenDomain(c, m.Name)
		} else {
			domain, err = withDomain(m.Name, restingDomain)(ctx, l)
		}
		for _, disk := range domain.Disks {
			if !disk.Durable() || disk.Source.Mode == "direct" { // QEMU itself connects to such a volume
				continue
			}
			for _, image := range (domxml.Domain{Disks: []domxml.Disk{disk}}).Images() {
				path := image.Path()
				if s := image.Source; s.Volume != "" {
					path, _ = volumePath(l, s.Pool, s.Volume, false) // an unknown path proves nothing
				}
				if filepath.IsAbs(path) {
					paths = append(paths, diskPath{disk.Target.Dev, path})
				}
			}
		}
		return paths, err
	})
}

// restingDomain returns the live definition of a domain whose disks libvirt is not changing. An outgoing migration
// changes none.
func restingDomain(d *libvirt.Domain) (domxml.Domain, error) {
	for range restAttempts {
		if requireIdleMonitor(d) == nil {
			return liveDomain(d)
		}
		time.Sleep(restPause)
	}
	return domxml.Domain{}, errors.New("libvirt is working on the VM")
}

// A query of QEMU occupies a domain for milliseconds.
const (
	restAttempts = 25
	restPause    = 20 * time.Millisecond
)

// checkOpenDisks returns an error if a migration would continue the guest on another image.
func (h *Host) checkOpenDisks(ctx context.Context, c *conn, name string) error {
	if d := h.discrepancy(ctx, c, cluster.VM{Name: name}, h.limits.monitor); d.Kind.Replaced() {
		return errors.New(d.Detail)
	}
	return nil
}

// compareOpen is qemuproc.Files.Compare for one path of a VM, with a timeout.
func (h *Host) compareOpen(ctx context.Context, name, path string) (verdict qemuproc.Verdict, named bool, err error) {
	files := qemuproc.OpenFiles(h.run(h.at(name)[0], name).QEMU)
	if len(files) > 0 {
		verdict, err = onStorage(ctx, h, "handle of "+path, func() (qemuproc.Verdict, error) { return files.Compare(path), nil })
	}
	return verdict, files.Names(path), err
}
