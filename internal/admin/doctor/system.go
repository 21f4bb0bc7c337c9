package doctor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/sys/proc"
)

// maxOutput is the maximum size of a command's output that is kept, in bytes.
const maxOutput = 8 << 20

// Command runs a program and returns its standard output. When ctx is done, it kills the program and its
// children. It implements the Run field of [Host].
func Command(ctx context.Context, argv ...string) (string, error) {
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	// WaitDelay limits the wait for the output pipes to close, after a kill or a normal exit.
	cmd.WaitDelay = 10 * time.Second
	out, complaint := proc.Head(maxOutput), proc.Head(4<<10)
	cmd.Stdout, cmd.Stderr = out, complaint
	err := proc.Run(ctx, cmd)
	switch {
	case errors.Is(err, exec.ErrNotFound):
		return "", exec.ErrNotFound
	case ctx.Err() != nil:
		return out.String(), fmt.Errorf("%s: %w", argv[0], context.Cause(ctx))
	case err != nil:
		return out.String(), fmt.Errorf("%s: %w: %s", argv[0], err, strings.TrimSpace(complaint.String()))
	case out.Truncated():
		return out.String(), fmt.Errorf("%s: output exceeds %d bytes", argv[0], maxOutput)
	}
	return out.String(), nil
}

// path joins parts and prefixes them with Root.
func (h *Host) path(parts ...string) string { return filepath.Join(h.Root, filepath.Join(parts...)) }

// read returns the trimmed content of a file, or "" if it cannot be read.
func (h *Host) read(parts ...string) string {
	text, _ := os.ReadFile(h.path(parts...))
	return strings.TrimSpace(string(text))
}

func (h *Host) exists(parts ...string) bool {
	_, err := os.Lstat(h.path(parts...))
	return err == nil
}

// glob returns the paths that match pattern, without the Root prefix.
func (h *Host) glob(pattern string) []string {
	found, _ := filepath.Glob(h.path(pattern)) // Glob fails only if the pattern is malformed
	for i := range found {
		found[i] = "/" + strings.TrimPrefix(strings.TrimPrefix(found[i], filepath.Clean(h.Root)), "/")
	}
	return found
}

// runs reports whether there is a process of that name (proc(5), "comm").
func (h *Host) runs(name string) bool {
	return slices.ContainsFunc(h.glob("/proc/[0-9]*/comm"), func(file string) bool { return h.read(file) == name })
}

// Space holds the size and free space of a file system.
type Space struct {
	Free, Size         uint64 // bytes
	Inodes, FreeInodes uint64 // Inodes is 0 if the file system does not count inodes
}

// Measure returns the size and free space of the file system that contains path. It implements the Space field
// of [Host].
func Measure(path string) (Space, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(path, &s); err != nil {
		return Space{}, err
	}
	return Space{Free: s.Bavail * uint64(s.Bsize), Size: s.Blocks * uint64(s.Bsize), Inodes: s.Files, FreeInodes: s.Ffree}, nil
}
