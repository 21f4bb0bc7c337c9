package hypervisor

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Advice returns one warning for each risky libvirt setting on this host. Without a lock manager, only QEMU's
// image locks keep two hosts from using the same disk. `etc` is the path of /etc.
func Advice(etc string) []string {
	var advice []string
	switch lock, err := LockManager(etc); {
	case err != nil:
		advice = append(advice, fmt.Sprintf("cannot determine whether libvirt disk locking is enabled: %v", err))
	case lock == "" || lock == "nop":
		advice = append(advice, "libvirt disk locking is disabled; set lock_manager in qemu.conf to lockd or sanlock to prevent two nodes from using the same disk")
	}
	return advice
}

// LockManager returns the lock_manager setting in qemu.conf, or "" if there is none. `etc` is the path of
// /etc.
func LockManager(etc string) (string, error) {
	b, err := os.ReadFile(filepath.Join(etc, "libvirt/qemu.conf"))
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	lock := ""
	for line := range strings.Lines(string(b)) {
		line, _, _ = strings.Cut(line, "#")
		if key, value, ok := strings.Cut(line, "="); ok && strings.TrimSpace(key) == "lock_manager" {
			lock = strings.Trim(strings.TrimSpace(value), `"'`)
		}
	}
	return lock, nil
}
