package storage

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Before a direct read, the NFS and CephFS clients write all dirty pages of the file, and block its writers
// meanwhile. That can take minutes for the image of a guest that uses the host's page cache.

// qemuPIDFiles matches the PID files of libvirt's guests. Tests change it.
var qemuPIDFiles = "/run/libvirt/qemu/*.pid"

// cachedFiles is the latest result of listCachedFiles, which the probes and checks of one moment share.
var cachedFiles struct {
	sync.Mutex
	at    time.Time
	paths map[string]bool
}

// CachedByGuest reports whether a QEMU on this host writes to a file through the page cache. Such a file must not
// be read with O_DIRECT.
func CachedByGuest(path string) bool {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	resolved, _ := os.Readlink(fmt.Sprint("/proc/self/fd/", fd))
	cachedFiles.Lock()
	defer cachedFiles.Unlock()
	if time.Since(cachedFiles.at) > time.Second {
		cachedFiles.paths, cachedFiles.at = listCachedFiles(), time.Now()
	}
	return cachedFiles.paths[resolved]
}

// listCachedFiles reads only /proc, so it cannot hang on storage. It skips processes and files that go away.
func listCachedFiles() map[string]bool {
	paths := map[string]bool{}
	pidFiles, _ := filepath.Glob(qemuPIDFiles)
	for _, file := range pidFiles {
		pid, _ := os.ReadFile(file)
		process := "/proc/" + strings.TrimSpace(string(pid))
		fds, _ := os.ReadDir(process + "/fd")
		for _, fd := range fds {
			path, _ := os.Readlink(process + "/fd/" + fd.Name())
			if !filepath.IsAbs(path) {
				continue
			}
			info, _ := os.ReadFile(process + "/fdinfo/" + fd.Name())
			var position, flags int64
			_, err := fmt.Sscanf(string(info), "pos: %d\nflags: %o", &position, &flags)
			if err == nil && flags&unix.O_ACCMODE != unix.O_RDONLY && flags&unix.O_DIRECT == 0 {
				paths[path] = true
			}
		}
	}
	return paths
}
