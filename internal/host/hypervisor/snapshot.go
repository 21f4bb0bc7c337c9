package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
)

// savedStateFile returns the path of the saved memory state of svc: DIR/NAME, where DIR is the snapshot
// attribute. It returns "" if that attribute is not set (docs/dev/rhcs/rgmanager.md, "Virtual machines:
// attributes").
//
// The file has the suffix .saving while it is written, and .restoring while a VM is restored from it. Even if
// this process crashes, a partial state is therefore never used, and no state is restored twice. A second
// file in the same directory, the note, describes the disks (see noteFile).
func savedStateFile(svc conf.Service) string {
	if svc.VM.Snapshot == "" {
		return ""
	}
	return filepath.Join(svc.VM.Snapshot, svc.Name)
}

// noteFile returns the path of the note, a file that records the inode, size and modification time (the
// stamp) of each disk at the time of the save.
func noteFile(state string) string { return state + ".disks" }

// clockSkew is how much newer than a saved state its disks may be, because the clocks of two file servers
// may differ.
const clockSkew = 10 * time.Second

// restore starts the VM from its saved state and then removes the state file. `restored` is false if there is
// no saved state. After an error, the file has its original name, unless libvirtd may still be reading it, the
// VM may be running, or the file could not be renamed back. In those cases `begun` is true.
func (h *Host) restore(ctx context.Context, c *conn, svc conf.Service, from source) (restored, begun bool, err error) {
	file := savedStateFile(svc)
	if file == "" {
		return false, false, nil
	}
	saved, err := withDeadline(ctx, func() (time.Time, error) {
		st, err := os.Stat(file)
		if err != nil {
			return time.Time{}, err
		}
		return st.ModTime(), nil
	})
	switch {
	case errors.Is(err, os.ErrNotExist):
		return false, false, nil
	case err != nil:
		return false, false, fmt.Errorf("cannot check for a saved state: %w", err)
	}
	taken := file + ".restoring"
	returned, err := begin(ctx, c, func(ctx context.Context, l *link) (struct{}, error) {
		return struct{}{}, h.marked(c, l, svc.Name, func() error { return restore(ctx, l, svc.Name, from, saved, file, taken) })
	})
	if err == nil {
		select {
		case a := <-returned:
			err = a.err
		case <-ctx.Done():
			return false, true, fmt.Errorf("cannot restore the saved state, which is now in %s or %s: %w", file, taken, c.timeoutError(ctx))
		}
	}
	left, ferr := withDeadline(ctx, func() (string, error) { return h.removeSavedState(ctx, err == nil, svc.Name, file, taken) })
	switch {
	case err == nil && ferr != nil:
		h.note(svc.Name, "the VM was restored, but its saved state cannot be removed: "+ferr.Error())
		return true, true, nil
	case err == nil:
		return true, true, nil
	case ferr != nil:
		left = file + " or " + taken
	}
	return false, left != file, fmt.Errorf("cannot restore the saved state, which is kept in %s: %w", left, err)
}

// removeSavedState removes the saved state if the VM was restored from it. Otherwise the state is renamed
// from the temporary path `taken` back to the original path `file`, unless the VM may be running.
// removeSavedState returns the path at which the state remains.
func (h *Host) removeSavedState(ctx context.Context, restored bool, name, file, taken string) (left string, err error) {
	if restored {
		os.Remove(noteFile(file)) // a leftover note is harmless: it matches no other state
		return "", os.Remove(taken)
	}
	if _, err := os.Stat(taken); errors.Is(err, os.ErrNotExist) {
		return file, nil
	}
	m, _, err := h.findVM(ctx, name)
	if err != nil || m.Running {
		return taken, nil
	}
	if err := os.Rename(taken, file); err != nil {
		return taken, nil
	}
	return file, nil
}

func restore(ctx context.Context, l *link, name string, from source, saved time.Time, file, taken string) error {
	text, err := l.DomainSaveImageGetXMLDesc(file, libvirt.DOMAIN_SAVE_IMAGE_XML_SECURE)
	if err != nil {
		return err
	}
	if err := checkSavedState(text, name, from.uuid, saved, readNote(file)); err != nil {
		return err
	}
	if !from.transient && from.xml != "" {
		d, err := define(l, name, from)
		if err != nil {
			return err
		}
		d.Free()
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := os.Rename(file, taken); err != nil {
		return err
	}
	if pausing := forNewQEMU(ctx, text, from.direct); pausing != text {
		return l.DomainRestoreFlags(taken, pausing, 0)
	}
	return l.DomainRestoreFlags(taken, "", 0)
}

// checkSavedState returns an error if a saved state does not belong to this VM or is stale. `text` is the
// definition stored in the state, and `saved` is the time of the save. The saved memory does not reflect
// later changes to the disks, so the guest would overwrite new data with old. Without a note (see noteFile),
// only modification times can be compared, and they do not reveal a disk that was restored from a backup.
func checkSavedState(text, name, uuid string, saved time.Time, note string) error {
	of, err := domxml.Parse(text)
	switch {
	case err != nil:
		return err
	case of.Name != name || uuid != "" && !domxml.SameUUID(of.UUID, uuid):
		return fmt.Errorf("the saved state belongs to a different VM: %s, UUID %s", of.Name, of.UUID)
	}
	files, err := writable(text)
	if err != nil {
		return err
	}
	for _, file := range files {
		switch now, changed, err := fileVersion(file); {
		case errors.Is(err, os.ErrNotExist): // QEMU reports the missing disk
		case err != nil:
			return fmt.Errorf("cannot determine whether a disk has changed since the save: %w", err)
		case note == "" && changed.After(saved.Add(clockSkew)), note != "" && !strings.Contains(note, now+" "+file+"\n"):
			return fmt.Errorf("disk %s was modified or replaced after the save", file)
		}
	}
	return nil
}

// fileVersion identifies the current version of a file by its inode, size and modification time.
func fileVersion(file string) (text string, changed time.Time, err error) {
	if f, err := os.Open(file); err == nil { // opening makes an NFS client refresh its cached attributes
		f.Close()
	}
	st, err := os.Stat(file)
	if err != nil {
		return "", time.Time{}, err
	}
	return fmt.Sprint(st.Sys().(*syscall.Stat_t).Ino, st.Size(), st.ModTime().UnixNano()), st.ModTime(), nil
}

// writeNote records the stamps of a newly saved state and of its disks. `state` is the current path of the
// saved state, and `file` is the final path.
func writeNote(state, file string, disks []string) error {
	own, _, err := fileVersion(state)
	note := own + "\n"
	for _, disk := range disks {
		now, _, derr := fileVersion(disk)
		note += now + " " + disk + "\n"
		err = errors.Join(err, derr)
	}
	if err == nil {
		err = os.WriteFile(noteFile(file), []byte(note), 0o600)
	}
	if err != nil {
		os.Remove(noteFile(file))
	}
	return err
}

// readNote returns the note of a saved state. It returns "" if there is none, or if the note belongs to a
// different state. That happens when an earlier release, which writes no notes, saved the state.
func readNote(file string) string {
	note, err := os.ReadFile(noteFile(file))
	own, _, serr := fileVersion(file)
	if err != nil || serr != nil || !strings.HasPrefix(string(note), own+"\n") {
		return ""
	}
	return string(note)
}

// writable returns the image files that a VM writes to. It returns an error for a writable disk that is
// not a file: changes to such a disk cannot be detected, and restoring old memory over a newer disk
// corrupts the disk.
func writable(text string) (files []string, err error) {
	d, err := domxml.Parse(text)
	if err != nil {
		return nil, err
	}
	for _, disk := range d.Disks {
		switch {
		case !disk.Writable():
		case disk.Source.File != "":
			files = append(files, disk.Source.File)
		case disk.Type != "" && disk.Type != "file":
			return nil, fmt.Errorf("disk %s is not a file, so changes after the save cannot be detected", disk.Target.Dev)
		}
	}
	return files, nil
}

// placeable checks that this process can create and rename files next to file. QEMU may be able to write
// the saved state to a directory in which root cannot rename it.
func placeable(file string) error {
	probe := file + ".probe"
	f, err := os.OpenFile(probe, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	f.Close()
	if err := os.Rename(probe, probe+"~"); err != nil {
		return errors.Join(err, os.Remove(probe))
	}
	return os.Remove(probe + "~")
}

// save stops the VM and saves its state in the snapshot directory. The save is aborted after timeout.
// After an error, the VM keeps running if it still exists.
func (h *Host) save(ctx context.Context, c *conn, svc conf.Service, timeout time.Duration) error {
	file := savedStateFile(svc)
	part := file + ".saving"
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	call, giveUp := h.cleanupContext(ctx)
	defer giveUp()
	done := make(chan error, 1)
	var disks []string
	go func() {
		done <- act(call, c, 0, svc.Name, func(d *libvirt.Domain) error {
			text, err := d.GetXMLDesc(0)
			if err != nil {
				return err
			}
			if disks, err = writable(text); err != nil {
				return err
			}
			if err := placeable(file); err != nil {
				return err
			}
			return d.SaveFlags(part, "", 0)
		})
	}()
	var err error
	select {
	case err = <-done:
	case <-limited.Done():
		err = fmt.Errorf("timed out after %v", timeout)
		// The abort request is repeated, because it fails until the save job has begun.
		again := time.NewTicker(50 * time.Millisecond)
		defer again.Stop()
		// The abort can take long, because data that was already written is flushed first.
		for late := time.After(h.limits.abort); late != nil; {
			act(call, c, h.limits.ask, svc.Name, (*libvirt.Domain).AbortJob)
			select {
			case derr := <-done:
				if derr == nil {
					err = nil // the save succeeded before the abort took effect
				}
				late = nil
			case <-again.C:
			case <-late:
				late = nil
			}
		}
	}
	ctx, cancel = context.WithTimeout(call, h.limits.ask)
	defer cancel()
	if err != nil {
		if m, _, lerr := h.findVM(ctx, svc.Name); lerr == nil && m.Running {
			withDeadline(ctx, func() (struct{}, error) { return struct{}{}, os.Remove(part) })
		}
		return err
	}
	_, err = withDeadline(ctx, func() (struct{}, error) {
		if err := writeNote(part, file, disks); err != nil {
			h.note(svc.Name, "cannot record the state of the disks with the saved state: "+err.Error())
		}
		return struct{}{}, os.Rename(part, file)
	})
	if err != nil {
		h.note(svc.Name, "the saved state remains in "+part+", which the next start will not use: "+err.Error())
	}
	return nil
}
