package storage

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/mounts"
)

// Survey locates and probes the storage of many VMs, and caches the results for one round of checks. It may
// be used concurrently. It probes each target (a mount, device or server) once, and leaves at most one system
// call blocked on a target that hangs.
type Survey struct {
	Root  string         // prefix of all paths; empty except in tests
	Hung  []cluster.Need // targets that are known to hang, and are therefore never accessed
	Limit time.Duration  // time after which an access counts as hung

	table atomic.Pointer[mounts.Table]
	cache sync.Map // cached results; see `once`
	gates sync.Map // one *gate per target, keyed by cluster.Need
}

// Locate finds and probes the storage that a disk depends on. It ignores the disk's backing chain.
func (s *Survey) Locate(ctx context.Context, d domxml.Disk) (l Location) {
	for _, driver := range drivers {
		var ok bool
		if l, ok = driver.locate(ctx, s, d); ok {
			break
		}
	}
	for _, t := range l.Targets {
		if outage, ok := errors.AsType[*Outage](s.Probe(ctx, t)); ok {
			l.Err, l.Readable = outage, false
			break
		}
	}
	return l
}

// Probe calls the package-level Probe with a time limit, and caches the result for each target.
func (s *Survey) Probe(ctx context.Context, t Target) error {
	_, err := once(s, t.Need, func() (struct{}, error) {
		limit := s.Limit
		if t.Need.Kind == cluster.NeedServer {
			limit += serverTimeout
		}
		return guard(ctx, s, t, limit, func() (struct{}, error) { return struct{}{}, Probe(ctx, s.Root, t) })
	})
	return err
}

// Find looks a path up without probing its storage. The error is an *Outage if a mount hangs.
func (s *Survey) Find(ctx context.Context, path string) error { return s.lookUp(ctx, path).err }

// Read calls a function that reads from a disk, and abandons it if the storage hangs.
func Read[T any](ctx context.Context, s *Survey, l Location, read func() (T, error)) (T, error) {
	if len(l.Targets) == 0 {
		return read()
	}
	return guard(ctx, s, l.Targets[0], s.Limit, read)
}

// once memoizes a lookup: the lookup runs only the first time for each key.
func once[T any](s *Survey, key any, ask func() (T, error)) (T, error) {
	f, _ := s.cache.LoadOrStore(key, sync.OnceValues(ask))
	return f.(func() (T, error))()
}

// gate admits one access to a target at a time.
type gate struct {
	busy chan struct{}
	hung chan struct{} // closed when an access has timed out; that access keeps its token in busy forever
}

// guard runs an access to a target, unless the target hangs. The access is abandoned when the time limit
// expires, because a system call on hung storage cannot be interrupted.
func guard[T any](ctx context.Context, s *Survey, t Target, limit time.Duration, access func() (T, error)) (none T, _ error) {
	object := t.Need.Object()
	if slices.ContainsFunc(s.Hung, func(n cluster.Need) bool { return n.Object() == object }) {
		return none, Hang(t)
	}
	stored, _ := s.gates.LoadOrStore(object, &gate{make(chan struct{}, 1), make(chan struct{})})
	g := stored.(*gate)
	select {
	case g.busy <- struct{}{}:
	case <-g.hung:
		return none, Hang(t)
	case <-ctx.Done():
		return none, ctx.Err()
	}
	var value T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = access()
		done <- err
	}()
	select {
	case err := <-done:
		<-g.busy
		return value, err
	case <-time.After(limit):
		close(g.hung)
		return none, Hang(t)
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

func (s *Survey) mountOf(path string) mounts.Mount {
	table := s.table.Load()
	if table == nil {
		read, _ := mounts.Active(s.Root) // if this fails, files get no targets
		table = &read
		s.table.Store(table)
	}
	return table.Of(path)
}

// file is the result of a path lookup. After an error, `mount` is the mount on which the lookup failed.
type file struct {
	path   string // a path on `mount`; free of symbolic links unless err is set
	mount  mounts.Mount
	mode   uint32 // the S_IFMT bits
	device uint64
	link   string
	err    error
}

// maxLinks is the kernel's limit for the symbolic links in a path.
const maxLinks = 40

// lookUp resolves a path one name at a time, so that it knows the mount of every access.
func (s *Survey) lookUp(ctx context.Context, path string) (f file) {
	dir, rest := "/", strings.Split(path, "/")
	for links := 0; len(rest) > 0; {
		next := filepath.Join(dir, rest[0])
		f, _ = once(s, [1]string{next}, func() (file, error) { return s.lstat(ctx, next), nil })
		switch rest = rest[1:]; {
		case f.err != nil:
			if whole := filepath.Join(next, filepath.Join(rest...)); s.mountOf(whole).ID == f.mount.ID {
				f.path = whole
			}
			return f
		case f.mode != unix.S_IFLNK:
			dir = next
		case links == maxLinks:
			f.err = unix.ELOOP
			return f
		default:
			links, rest = links+1, append(strings.Split(f.link, "/"), rest...)
			if filepath.IsAbs(f.link) {
				dir = "/"
			}
		}
	}
	return f
}

func (s *Survey) lstat(ctx context.Context, path string) file {
	m := s.mountOf(path)
	f, err := guard(ctx, s, mountTarget(m, path, false), s.Limit, func() (f file, err error) {
		// A query of the modification time would make NFS write the file's dirty pages first.
		var st unix.Statx_t
		if err = unix.Statx(unix.AT_FDCWD, s.Root+path, unix.AT_SYMLINK_NOFOLLOW|unix.AT_NO_AUTOMOUNT, unix.STATX_TYPE, &st); err == nil && st.Mode&unix.S_IFMT == unix.S_IFLNK {
			f.link, err = os.Readlink(s.Root + path)
		}
		f.mode, f.device = uint32(st.Mode&unix.S_IFMT), unix.Mkdev(st.Rdev_major, st.Rdev_minor)
		return f, err
	})
	// The lstat may have triggered an automount, so reload the mount table.
	if m.Type == "autofs" && err == nil {
		s.table.Store(nil)
		m = s.mountOf(path)
	}
	f.path, f.mount, f.err = path, m, err
	return f
}
