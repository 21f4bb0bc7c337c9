package hypervisor

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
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
)

// KeepPaused corrects the status files of the copies that were handed over. libvirtd has it called at its start, so
// it needs no running cmand.
func KeepPaused(runDir string) (err error) {
	entries, _ := os.ReadDir(switchoverDir(runDir)) // it is missing after a boot
	for _, e := range entries {
		j, unread := readSwitchoverJournal(filepath.Join(switchoverDir(runDir), e.Name())) // the next cmand reports that
		if dir := pidDirOf(j.URI); unread == nil && dir != "" && !j.Handover.SourceMayResume() {
			err = errors.Join(err, undoCancellation(filepath.Join(dir, j.VM+".xml"), j.ID))
		}
	}
	return err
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
