package doctor

import (
	"context"
	"errors"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/blockdev"
)

// iscsi reports iSCSI sessions that have failed, are missing, or would not survive a reboot (iscsiadm(8)).
func iscsi(_ context.Context, h *host, out *notes) error {
	logged := map[string]bool{}
	isPath := func(disk string) bool { return blockdev.At(h.Root+disk).Multipath() != "" }
	sessions := h.glob("/sys/class/iscsi_session/session*")
	for _, dir := range sessions {
		target, state := h.read(dir, "targetname"), h.read(dir, "state")
		logged[target] = true
		out.fact("iscsi", target, "")
		works := func(other string) bool {
			return h.read(other, "targetname") == target && h.read(other, "state") == "LOGGED_IN"
		}
		switch inMultipath := slices.ContainsFunc(h.glob(dir+"/device/target*/*/block/*"), isPath); {
		case works(dir):
		case inMultipath || slices.ContainsFunc(sessions, works):
			out.warn("iscsiadm -m session -P 1", "an iSCSI session with %s has failed (%s), so its disks have lost a path", target, state)
		default:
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
	all, err := storage.Multipaths(ctx, h.Root, h.Run)
	if errors.Is(err, exec.ErrNotFound) {
		return errors.New("dmsetup is not installed")
	}
	if err != nil {
		return err
	}
	for _, m := range all {
		switch command := "multipath -ll " + m.Name; {
		case m.Working == 0:
			out.fault(command, "all paths to the disk %s have failed", m.Name)
		case m.Working < m.Paths:
			out.warn(command, "%s", m)
		case m.Paths == 1:
			out.warn(command, "there is only one path to the disk %s", m.Name)
		}
	}
	singlePaths(h, out)
	return nil
}

// singlePaths reports the devices in cluster.conf that bypass multipath. The readiness check covers the disks of VMs.
func singlePaths(h *host, out *notes) {
	uses := conf.StorageUsesOf([]byte(h.read(h.File)))
	names := slices.Concat(uses.Devices, uses.Reserved)
	if h.Conf.QuorumDisk != nil {
		names = append(names, h.Conf.QuorumDisk.Device)
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if multipath := blockdev.Named(h.Root, name).Multipath(); multipath != "" {
			out.warn("multipath -ll", "%s", storage.SinglePath(name, multipath))
		}
	}
}
