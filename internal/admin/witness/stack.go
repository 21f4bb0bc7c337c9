package witness

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"fangnetz/internal/host/lvm"
)

// numberOf returns the number of a block device as major:minor, or "" if the path is none.
func numberOf(path string) string {
	var st unix.Stat_t
	if unix.Stat(path, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFBLK {
		return ""
	}
	return fmt.Sprintf("%d:%d", unix.Major(st.Rdev), unix.Minor(st.Rdev))
}

// stack returns the sysfs directories of a block device and of all devices below it, such as the disk of a
// partition or the paths of a multipath device.
func (h Host) stack(number string) []string {
	if number == "" {
		return nil
	}
	return below(h.Root + "/sys/dev/block/" + number)
}

func below(link string) []string {
	dir, err := filepath.EvalSymlinks(link)
	if err != nil {
		return nil
	}
	lower, _ := filepath.Glob(dir + "/slaves/*")
	if _, err := os.Stat(dir + "/partition"); err == nil {
		lower = append(lower, filepath.Dir(dir))
	}
	all := []string{dir}
	for _, next := range lower {
		all = append(all, below(next)...)
	}
	return all
}

// checkStack returns an error if a block device, or one below it, needs quorum, diverges in a split or is fenced.
func (h Host) checkStack(ctx context.Context, path, number string, uses Uses) error {
	stack := h.stack(number)
	for _, dir := range stack {
		attribute := func(name string) string { return h.read(strings.TrimPrefix(dir, h.Root) + "/" + name) }
		switch name := filepath.Base(dir); {
		case strings.HasPrefix(name, "drbd"):
			return fmt.Errorf("%s is on DRBD, where each side of a split has its own copy", path)
		case strings.HasPrefix(name, "md") && numberOf(path) != "":
			return fmt.Errorf("%s is on software RAID, which two hosts cannot use without quorum", path)
		case strings.HasPrefix(attribute("dm/uuid"), "LVM-"):
			if err := checkVolume(ctx, path, attribute("dm/name"), uses); err != nil {
				return err
			}
		}
	}
	for _, device := range uses.Devices {
		if own := h.stack(numberOf(device)); len(own) > 0 && slices.Contains(stack, own[0]) {
			return fmt.Errorf("%s is on %s, which a service of the cluster uses", path, device)
		}
	}
	// A reservation covers the whole LUN, so any common device counts.
	for _, device := range h.reserved(ctx, uses) {
		if slices.ContainsFunc(h.stack(numberOf(device)), func(dir string) bool { return slices.Contains(stack, dir) }) {
			return fmt.Errorf("%s is on the LUN of %s, to which a node cannot write until it has quorum and is unfenced", path, device)
		}
	}
	return nil
}

// checkVolume checks a logical volume, given its name in device mapper.
func checkVolume(ctx context.Context, path, name string, uses Uses) error {
	for _, group := range uses.Groups {
		if rest, found := strings.CutPrefix(name, strings.ReplaceAll(group, "-", "--")+"-"); found && !strings.HasPrefix(rest, "-") {
			return fmt.Errorf("%s is in the volume group %s, which a service of the cluster activates", path, group)
		}
	}
	shared, err := lvm.Local.List(ctx)
	if v, found := shared.Find("/dev/mapper/" + name); found {
		return fmt.Errorf("%s is in the shared volume group %s, whose locks need quorum; use a small partition or LUN", path, v.Group)
	}
	return err
}

// reserved returns the devices that fence_scsi or fence_mpath reserve.
func (h Host) reserved(ctx context.Context, uses Uses) []string {
	devices := slices.Concat(uses.Reserved, strings.Fields(h.read("/run/cluster/fence_scsi.dev")), strings.Fields(h.read("/run/cluster/fence_mpath.dev")))
	if uses.ReservesShared {
		layout, _ := lvm.Local.Layout(ctx) // the agent then finds no device either
		for _, list := range layout {
			devices = append(devices, list...)
		}
	}
	return devices
}

// checkUnused returns an error if anything on this host uses a block device.
func (h Host) checkUnused(path string) error {
	number := numberOf(path)
	for image, vm := range h.images() {
		if strings.HasPrefix(image, "/dev/") && numberOf(image) == number {
			return fmt.Errorf("%s is a disk of the VM %s", path, vm)
		}
	}
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_EXCL|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err == unix.EBUSY {
		return fmt.Errorf("%s is mounted, or in use by multipath, LVM, RAID or swap; see lsblk %[1]s", path)
	} else if err != nil {
		return fmt.Errorf("cannot write to %s: %w", path, err)
	}
	unix.Close(fd)
	descriptors, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	for _, link := range descriptors {
		// Check the name first, because stat could hang on another file.
		if target, _ := os.Readlink(link); !strings.HasPrefix(target, "/dev/") || numberOf(link) != number {
			continue
		}
		pid := strings.Split(link, "/")[2]
		if info, err := os.Lstat(link); err == nil && info.Mode()&0o200 != 0 && pid != strconv.Itoa(os.Getpid()) {
			return fmt.Errorf("%s is in use: process %s has it open for writing", path, pid)
		}
	}
	return nil
}
