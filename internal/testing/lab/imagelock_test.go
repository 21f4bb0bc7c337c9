package lab

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// The lab's hosts share one kernel, so QEMU's image locks stop a second copy that real hosts on a LUN would run. A lock
// that has stopped a QEMU therefore fails the test.

var lockConflict = regexp.MustCompile(`(?m)^.*Failed to get (shared )?"[a-z ]+" lock.*$`)

// lockTests holds the names of the top-level tests whose subject is a held lock.
var lockTests sync.Map

func topLevel(t testing.TB) string {
	name, _, _ := strings.Cut(t.Name(), "/")
	return name
}

func expectLockConflicts(t testing.TB) { lockTests.Store(topLevel(t), true) }

func checkImageLocks(t testing.TB, l *Lab) {
	ownKernel := func(h *Host) bool { return h.qemu }
	if _, expected := lockTests.Load(topLevel(t)); expected || slices.ContainsFunc(l.Hosts, ownKernel) {
		return
	}
	logs, _ := filepath.Glob(l.Logs + "/*/libvirt/qemu/*.log")
	refusedResumes, _ := filepath.Glob(l.Logs + "/*/libvirtd.log")
	for _, name := range append(logs, refusedResumes...) {
		text, err := os.ReadFile(name)
		must(t, err)
		if line := lockConflict.Find(text); line != nil {
			t.Errorf("only an image lock has prevented a second copy: %s: %s", name, line)
		}
	}
}
