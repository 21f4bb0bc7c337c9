package hypervisor

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Advice returns one warning for each risky libvirt setting on this host. Without a lock manager, only QEMU's
// image locks keep two hosts from using the same disk. An enabled libvirt-guests service would act on VMs
// that the cluster manages. `etc` is the path of /etc.
func Advice(etc string) []string {
	var advice []string
	switch lock, err := LockManager(etc); {
	case err != nil:
		advice = append(advice, fmt.Sprintf("cannot determine whether libvirt disk locking is enabled: %v", err))
	case lock == "" || lock == "nop":
		advice = append(advice, "libvirt disk locking is disabled; set lock_manager in qemu.conf to lockd or sanlock to prevent two nodes from using the same disk")
	}
	if on, where := LibvirtGuests(etc); on {
		advice = append(advice, fmt.Sprintf("libvirt-guests is enabled (%s) and may start, stop or save VMs that the cluster manages; disable it when all guests are in cluster.conf", where))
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

// LibvirtGuests reports whether the libvirt-guests service runs at boot and may start VMs. The second result
// is the systemd or SysV init link that enables it. The service's behavior at shutdown does not matter,
// because cmand stops the cluster's VMs first (contrib/systemd).
func LibvirtGuests(etc string) (on bool, where string) {
	if !startsGuests(etc) {
		return false, ""
	}
	if unit, err := os.Stat(filepath.Join(etc, "systemd/system/libvirt-guests.service")); err == nil && unit.Size() == 0 {
		return false, "" // the systemd unit is masked
	}
	units, _ := filepath.Glob(filepath.Join(etc, "systemd/system/*.wants/libvirt-guests.service"))
	links, _ := filepath.Glob(filepath.Join(etc, "rc[2-5].d/S[0-9][0-9]libvirt-guests"))
	if all := slices.Concat(units, links); len(all) > 0 {
		return true, all[0]
	}
	return false, ""
}

// startsGuests reports whether libvirt-guests has ON_BOOT=start. That is the default, except on Debian,
// which keeps the settings in /etc/default and defaults to ignore.
func startsGuests(etc string) bool {
	debian, err := os.ReadFile(filepath.Join(etc, "default/libvirt-guests"))
	starts := err != nil
	others, _ := os.ReadFile(filepath.Join(etc, "sysconfig/libvirt-guests")) // a host usually has only one of the two files
	for line := range strings.Lines(string(debian) + "\n" + string(others)) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), "ON_BOOT="); ok {
			starts = strings.Trim(value, `"'`) == "start"
		}
	}
	return starts
}
