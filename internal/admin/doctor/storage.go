package doctor

import (
	"context"
	"errors"
	"maps"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"fangnetz/internal/host/storage"
)

// iscsi reports iSCSI sessions that have failed, are missing, or would not survive a reboot (iscsiadm(8)).
func iscsi(_ context.Context, h *host, out *notes) error {
	logged := map[string]bool{}
	for _, dir := range h.glob("/sys/class/iscsi_session/session*") {
		target, state := h.read(dir, "targetname"), h.read(dir, "state")
		logged[target] = true
		out.fact("iscsi", target, "")
		if state != "LOGGED_IN" {
			out.fault("iscsiadm -m session -P 1; iscsiadm -m node -T "+target+" --login", "the iSCSI session with %s has failed (%s), so I/O to its disks hangs", target, state)
		}
	}
	kept := map[string]bool{}
	targets := storage.Host{Root: h.Root}.ISCSITargets()
	for _, target := range slices.Sorted(maps.Keys(targets)) {
		automatic := slices.Contains(targets[target], "automatic")
		kept[target] = automatic || slices.Contains(targets[target], "onboot")
		if automatic && !logged[target] {
			out.fault("iscsiadm -m node -T "+target+" --login", "there is no iSCSI session with %s, although the target is configured for automatic login", target)
		}
	}
	for target := range logged {
		if !kept[target] {
			out.warn("iscsiadm -m node -T "+target+" -o update -n node.startup -v automatic", "the iSCSI session with %s will not be restored after a reboot", target)
		}
	}
	return nil
}

// pathState matches one path in the dmsetup status of a multipath map: its device number, and A for active or
// F for failed.
var pathState = regexp.MustCompile(` (\d+:\d+) ([AF])\b`)

// multipath reports failed paths to disks, and disks with several paths that are in no multipath map.
func multipath(ctx context.Context, h *host, out *notes) error {
	loose := map[string][]string{} // disks that are in no map, by WWID
	for _, dir := range h.glob("/sys/block/sd*") {
		id := h.read(dir, "device/wwid")
		// Only NAA identifiers are compared, because other kinds of WWID are not always unique.
		if strings.HasPrefix(id, "naa.") && len(h.glob(dir+"/holders/*")) == 0 {
			loose[id] = append(loose[id], filepath.Base(dir))
		}
	}
	for _, paths := range loose {
		if len(paths) > 1 {
			out.warn("apt-get install multipath-tools || dnf install device-mapper-multipath; multipath -v2", "%s are paths to the same disk, but multipath does not manage them, so a failed path does not fail over", strings.Join(paths, " and "))
		}
	}
	isMap := func(dir string) bool { return strings.HasPrefix(h.read(dir, "dm/uuid"), "mpath-") }
	if !slices.ContainsFunc(h.glob("/sys/block/dm-*"), isMap) {
		return nil
	}
	text, err := h.Run(ctx, "dmsetup", "status", "--target", "multipath")
	if errors.Is(err, exec.ErrNotFound) {
		return errors.New("dmsetup is not installed")
	}
	if err != nil {
		return err
	}
	for line := range strings.Lines(text) {
		name, _, _ := strings.Cut(line, ":")
		paths := pathState.FindAllStringSubmatch(strings.TrimRight(line, "\n"), -1)
		failed := 0
		for _, p := range paths {
			if p[2] == "F" {
				failed++
			}
		}
		switch {
		case len(paths) == 0: // the line is not in a known multipath status format
		case failed == len(paths):
			out.fault("multipath -ll "+name, "all paths to the disk %s have failed", name)
		case failed > 0:
			out.warn("multipath -ll "+name, "%d of %d paths to the disk %s have failed", failed, len(paths), name)
		case len(paths) == 1:
			out.warn("multipath -ll "+name, "there is only one path to the disk %s", name)
		}
	}
	return nil
}
