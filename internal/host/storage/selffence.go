package storage

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// HeldLockspaces is Lockspaces for the watchdog, to which an error means that lockspaces may exist. It cannot hang on
// shared storage.
//
// If `final` is set, the other nodes may soon take over this node's locks. An empty result then stays true, because
// HeldLockspaces kills dlm_controld, without which the kernel cannot join a lockspace.
func (h Host) HeldLockspaces(final bool) ([]string, error) {
	names, err := h.readLockspaces()
	if !final || len(names) > 0 || err != nil {
		return names, err
	}
	pid, err := h.dlmPID()
	if pid <= 0 {
		return nil, err
	}
	if err := unix.Kill(pid, unix.SIGKILL); err != nil && err != unix.ESRCH {
		return nil, os.NewSyscallError("kill dlm_controld", err)
	}
	return h.readLockspaces() // one may have appeared before the signal
}

func (h Host) readLockspaces() (names []string, err error) {
	entries, err := os.ReadDir(h.path(lockspaceDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // the module is not loaded
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

func (h Host) dlmPID() (int, error) {
	daemon := daemons[dlmControld]
	daemon.LockFile = h.path(daemon.LockFile)
	return daemon.PID()
}

// PauseDLM stops or continues dlm_controld, if that runs. It cannot hang on shared storage.
func (h Host) PauseDLM(pause bool) error {
	pid, err := h.dlmPID()
	if pid <= 0 {
		return err
	}
	if pause {
		return unix.Kill(pid, unix.SIGSTOP)
	}
	return unix.Kill(pid, unix.SIGCONT)
}
