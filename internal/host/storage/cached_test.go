package storage

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/mounts"
)

// This process stands for a QEMU.
func TestProbeLeavesCachedImagesAlone(t *testing.T) {
	dir, run := t.TempDir(), t.TempDir()
	image, other := dir+"/vm.img", dir+"/other.img"
	defer func(pattern string) { qemuPIDFiles, cachedFiles.at = pattern, time.Time{} }(qemuPIDFiles)
	qemuPIDFiles = run + "/*.pid"
	table, err := mounts.Active("")
	if err := errors.Join(err, os.WriteFile(image, make([]byte, 4096), 0o600), os.WriteFile(other, make([]byte, 4096), 0o600),
		os.WriteFile(run+"/vm.pid", fmt.Append(nil, os.Getpid()), 0o600)); err != nil {
		t.Fatal(err)
	}
	target := Target{Need: cluster.Need{Kind: cluster.NeedMount, Name: table.Of(dir).Point}, Driver: "file", Path: image}
	watcher, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(watcher)
	for i, file := range []string{image, other} {
		if _, err := unix.InotifyAddWatch(watcher, file, unix.IN_ACCESS); err != nil {
			t.Fatal(i, err)
		}
	}
	probeReads := func() bool {
		cachedFiles.at = time.Time{}
		if err := Probe(t.Context(), "", target); err != nil {
			t.Errorf("the probe fails: %v", err)
		}
		n, _ := unix.Read(watcher, make([]byte, 4096))
		return n > 0
	}
	for _, file := range []string{image, other} {
		if !probeReads() {
			t.Errorf("the probe reads nothing, although no guest has %s open", file)
		}
		f, err := os.OpenFile(file, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
	}
	if probeReads() {
		t.Error("the probe reads an image that a guest writes through the page cache")
	}
}
