package hypervisor

import (
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fsnotify/fsnotify"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/atomicfile"
)

// notifyDelay is the delay that merges a burst of writes into one notification.
const notifyDelay = 200 * time.Millisecond

// stateFiles detects changes for which libvirt sends no event: snapshots, checkpoints, and
// writes to UEFI variables and the TPM. It also covers block jobs and hot-plugging, because
// libvirt rewrites the status file of the domain.
type stateFiles struct {
	scanning sync.Mutex // held by setRevisions

	mu      sync.Mutex
	paths   map[string][]string // by VM name
	owner   map[string]string   // VM name by path
	watcher *fsnotify.Watcher   // nil until stateFiles.watch has started
}

// track watches the files of a VM, including its UEFI variable store and TPM state if these are local.
func (f *stateFiles) track(name string, devices ...string) {
	paths := []string{filepath.Join(definitionDir, name+".xml"), filepath.Join(statusDir, name+".xml"),
		filepath.Join(snapshotDir, name), filepath.Join(checkpointDir, name)}
	for _, path := range devices {
		if path != "" && !onSharedStorage(path) {
			paths = append(paths, atomicfile.Follow(path))
		}
	}
	f.mu.Lock()
	if f.paths == nil {
		f.paths, f.owner = map[string][]string{}, map[string]string{}
	}
	f.paths[name] = paths
	for _, path := range paths {
		f.owner[path] = name
	}
	watcher := f.watcher
	f.mu.Unlock()
	if watcher == nil {
		return
	}
	for _, path := range paths {
		// Add fails if path does not exist yet. The watch on the parent directory, or the VM's next start,
		// covers that case.
		watcher.Add(path)
		if dir := filepath.Dir(path); strings.Contains(dir, "/libvirt/qemu") {
			// Watch the parent directory only if it belongs to libvirt. Any other directory may contain disk
			// images, and every guest write to them would cause an event.
			watcher.Add(dir)
		}
	}
}

// setRevisions sets each VM's Revision to a hash of its state and of its files' sizes and modification times.
// Status checks compare it to detect changes whose notification was lost. A hung file system leaves the
// revisions at 0 and does not fail the status check.
func (f *stateFiles) setRevisions(ctx context.Context, list []cluster.VM) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	vms := slices.Clone(list)
	scanned, _ := withDeadline(ctx, func() ([]cluster.VM, error) {
		if f.scanning.TryLock() {
			defer f.scanning.Unlock()
			for i := range vms {
				vms[i].Revision = f.revision(vms[i])
			}
		}
		return vms, nil
	})
	copy(list, scanned)
}

func (f *stateFiles) revision(m cluster.VM) uint64 {
	f.mu.Lock()
	paths := f.paths[m.Name]
	f.mu.Unlock()
	sum := fnv.New64a()
	fmt.Fprint(sum, m.State, m.Defined)
	for _, path := range paths {
		// libvirt and swtpm replace files in directories by renaming, which changes the directory's time.
		if info, err := os.Stat(path); err == nil {
			fmt.Fprint(sum, path, info.Size(), info.ModTime().UnixNano())
		}
	}
	return sum.Sum64()
}

// watch reports VMs with changed files until ctx ends.
func (f *stateFiles) watch(ctx context.Context, emit func(cluster.VMEvent)) error {
	watcher, err := fsnotify.NewWatcher()
	if err != nil {
		return err
	}
	defer watcher.Close()
	f.mu.Lock()
	f.watcher = watcher
	f.mu.Unlock()
	changes := fileChanges{statusDir: statusDir, due: map[string]bool{}, migration: map[string]string{}}
	var due <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-watcher.Errors: // the kernel's queue overflowed
			emit(cluster.VMEvent{Refresh: true})
		case ev := <-watcher.Events:
			if name := f.ownerOf(ev.Name); name != "" {
				if changes.add(name, ev.Name); due == nil {
					due = time.After(notifyDelay)
				}
			}
		case <-due:
			for _, name := range changes.take() {
				emit(cluster.VMEvent{VM: cluster.VM{Name: name}, FilesOnly: true})
			}
			due = nil
		}
	}
}

func (f *stateFiles) ownerOf(path string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if name, ok := f.owner[path]; ok {
		return name
	}
	return f.owner[filepath.Dir(path)]
}

// migrationJob matches the job in the status file of a domain that is migrating.
var migrationJob = regexp.MustCompile(`<job [^>]*async='migration (in|out)'`)

// fileChanges collects the VMs whose files have changed.
type fileChanges struct {
	statusDir string
	due       map[string]bool   // by VM name; false if only the status file has changed
	migration map[string]string // by VM name: the direction of its migration at the last notification
}

func (c *fileChanges) add(name, path string) {
	c.due[name] = c.due[name] || filepath.Dir(path) != c.statusDir
}

// take returns the VMs to report. libvirt rewrites the status file in every phase of a migration, while it allows no
// change to the domain. Only the first rewrite, which may include an earlier change, and the end are reported.
func (c *fileChanges) take() (names []string) {
	for _, name := range slices.Sorted(maps.Keys(c.due)) {
		before := c.migration[name]
		delete(c.migration, name)
		status, _ := os.ReadFile(filepath.Join(c.statusDir, name+".xml")) // a stopped domain has none
		if job := migrationJob.FindSubmatch(status); job != nil {
			c.migration[name] = string(job[1])
		}
		if continues := before != "" && before == c.migration[name]; c.due[name] || !continues {
			names = append(names, name)
		}
	}
	clear(c.due)
	return names
}
