package qemuproc

import (
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"fangnetz/internal/testing/stored"
)

// fakeDaemon locks libvirtd's PID file below a new root.
func fakeDaemon(t *testing.T) (root string, exit func() error) {
	root = t.TempDir()
	dirErr := os.Mkdir(root+"/run", 0o755)
	f, err := os.Create(root + daemonPIDFiles[0])
	if err := errors.Join(dirErr, err, unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})); err != nil {
		t.Fatal(err)
	}
	return root, f.Close
}

func TestStartMarks(t *testing.T) {
	root, exit := fakeDaemon(t)
	dir := t.TempDir()
	cmand, watchdog := &Starts{RunDir: dir, root: root}, &Starts{RunDir: dir, root: root}
	begin := func() func(bool) {
		returned, err := cmand.Begin("web", "qemu:///system", true)
		if err != nil {
			t.Fatal(err)
		}
		return returned
	}
	want := func(when string, starting bool) {
		t.Helper()
		if got := watchdog.Among([]string{"db", "web"})["web"].Starting; got != starting {
			t.Errorf("%s, unanswered is %v", when, got)
		}
	}
	begin()(true)
	want("after an answer", false)
	returned := begin()
	want("during the call", true)
	returned(false)
	want("after a lost connection", true)
	watchdog.Settle("web", func(Mark) bool { begin()(false); return true })
	want("after the end of an earlier start", true)
	exit()
	want("after the exit of libvirtd", false)
}

func TestMarksOfReleases(t *testing.T) {
	stored.EachWith(t, "starts/web", func(t *testing.T, dir string) {
		root, exit := fakeDaemon(t)
		s := &Starts{RunDir: dir, root: root}
		before := s.Among([]string{"db", "web"})["web"].Starting
		exit()
		if after := s.Among([]string{"db", "web"})["web"].Starting; !before || after {
			t.Errorf("unanswered is %v while libvirtd runs, and %v afterwards", before, after)
		}
	})
}
