package reboot

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"fangnetz/internal/host/qemuproc"
)

// guests returns the sorted names of the guests that run on this host now. It reads the process list, because the
// cluster's list is a few seconds old, and a hook may have stopped libvirtd.
func (h Host) guests() (names []string) {
	files, _ := filepath.Glob(h.Root + "/proc/[0-9]*/cmdline") // Glob fails only if the pattern is malformed
	guests := qemuproc.Scan(h.Root)
	for _, file := range files {
		cmdline, _ := os.ReadFile(file) // the process may have exited
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
		if name, _ := guests.Identify(pid, cmdline); name != "" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
