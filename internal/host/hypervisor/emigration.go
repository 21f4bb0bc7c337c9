package hypervisor

import (
	"cmp"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/model/cluster"
)

// logDir holds libvirt's log of each domain.
const logDir = "/var/log/libvirt/qemu"

// residents are the managed VMs that have run on this host since its boot, and that cmand has not migrated away. If
// such a VM has left by migration, another tool has moved it. Each has an empty file, for the next cmand.
type residents struct {
	dir string // if empty, nothing is stored

	mu        sync.Mutex
	since     map[string]time.Time // by VM name
	migrating map[string]bool
}

func openResidents(dir string) *residents {
	r := &residents{dir: dir, since: map[string]time.Time{}, migrating: map[string]bool{}}
	entries, _ := os.ReadDir(dir) // it is missing after a boot
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			r.since[e.Name()] = info.ModTime()
		}
	}
	return r
}

func (r *residents) add(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, known := r.since[name]; known || r.migrating[name] {
		return
	}
	if r.since[name] = time.Now(); r.dir != "" && os.MkdirAll(r.dir, 0o700) == nil {
		os.WriteFile(filepath.Join(r.dir, name), nil, 0o600) // after a failure, only the next cmand lacks the entry
	}
}

func (r *residents) remove(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, known := r.since[name]; known && r.dir != "" {
		os.Remove(filepath.Join(r.dir, name))
	}
	delete(r.since, name)
}

// migrate is called before cmand migrates a VM. The caller must call `ended` afterwards.
func (r *residents) migrate(name string) (ended func(stayed bool)) {
	mark := func(migrating bool) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.migrating[name] = migrating
	}
	mark(true)
	r.remove(name)
	return func(stayed bool) {
		if mark(false); stayed {
			r.add(name)
		}
	}
}

// noteResident is called with each observed state of a VM.
func (h *Host) noteResident(m cluster.VM) {
	if m.Running && !m.InTransition() && h.manages(m.Name) {
		h.residents.add(m.Name)
	}
}

func (h *Host) manages(name string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.managed[name]
}

// Emigrated reports whether another tool has migrated a VM that does not run here off this host. libvirt forgets
// the reason with the domain and at its own restart, so the domain's log counts too.
func (h *Host) Emigrated(ctx context.Context, name string) bool {
	h.residents.mu.Lock()
	since, resident := h.residents.since[name]
	h.residents.mu.Unlock()
	if !resident {
		return false
	}
	ctx, cancel := withLimit(ctx, h.limits.monitor)
	defer cancel()
	file := filepath.Join(logDir, name+".log")
	logged, _ := onStorage(ctx, h, file, func() (string, error) { return readLogEnd(file, since) })
	h.mu.Lock()
	defer h.mu.Unlock()
	return cmp.Or(lastStopReason(logged), h.stopped[name]) == "migrated"
}

// readLogEnd returns the end of a log, or "" if nothing was written after `since`, as on a full disk.
func readLogEnd(file string, since time.Time) (string, error) {
	const size = 64 << 10
	f, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.ModTime().Before(since) {
		return "", err
	}
	text, err := io.ReadAll(io.NewSectionReader(f, max(0, info.Size()-size), size))
	return string(text), err
}

// lastStopReason returns why the last QEMU in a domain's log has ended, or "". Later entries belong to starts that
// failed before they had a QEMU, such as those that a hook refused.
func lastStopReason(log string) string {
	_, rest, _ := strings.Cut(log[max(0, strings.LastIndex(log, ": starting up libvirt version")):], ": shutting down, reason=")
	reason, _, _ := strings.Cut(rest, "\n")
	return reason
}
