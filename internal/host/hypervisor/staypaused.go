package hypervisor

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
)

// A libvirtd that is told to exit records its open migrations as canceled, and can then hang until it is killed. Its
// successor resumes such a guest, although the target may already run it. libvirt offers nothing against that: the hook
// "reconnect" runs after the resume, and no call changes the reason of a pause.
//
// This file is therefore the only one that writes to libvirt's private status file. It restores the phase in which the
// next libvirtd leaves the guest paused, and leftover.go decides as after any other fault. The lab's TestSwitchover
// checks that against the real libvirt.

const (
	canceledPhase    = "phase='confirm3_cancelled'"
	transferredPhase = "phase='perform3_done'     " // of the same length
	// phasePoll is shorter than the start of a libvirtd.
	phasePoll = 20 * time.Millisecond
)

// keepPaused watches the status file of a copy from its handover until it is settled.
func (h *Host) keepPaused(s *switchover, dir, name string, id uint) {
	for dir != "" && !h.isClosed() {
		if !s.handover().SourceMayResume() {
			if err := undoCancellation(filepath.Join(dir, name+".xml"), id); err != nil {
				h.noteOnce(name, "cannot keep the next libvirtd from resuming the copy that was handed over: "+err.Error())
			}
		}
		select {
		case <-s.settled:
			return
		case <-time.After(phasePoll):
		}
	}
}

// undoCancellation writes in place, so it needs no free space. libvirtd replaces the whole file, so it loses no update.
func undoCancellation(file string, id uint) error {
	find := func(text []byte) int {
		if !bytes.Contains(text, fmt.Appendf(nil, " id='%d'", id)) || !bytes.Contains(text, []byte("async='migration out'")) {
			return -1
		}
		return bytes.Index(text, []byte(canceledPhase))
	}
	if text, _ := os.ReadFile(file); find(text) < 0 { // the file is missing once the copy has ended
		return nil
	}
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	text, err := io.ReadAll(f)
	if at := find(text); err == nil && at >= 0 {
		_, err = f.WriteAt([]byte(transferredPhase), int64(at))
	}
	return err
}
