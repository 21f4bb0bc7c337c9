package witness

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/host/lvm"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/blockdev"
)

func (h Host) stack(number string) []blockdev.Device {
	return blockdev.Numbered(h.Root, number).Stack()
}

// checkStack returns an error if a block device, or one below it, needs quorum, diverges in a split or is fenced.
func (h Host) checkStack(ctx context.Context, path, number string, uses conf.StorageUses) error {
	stack := h.stack(number)
	for _, dir := range stack {
		switch name := dir.Name(); {
		case strings.HasPrefix(name, "drbd"):
			return fmt.Errorf("%s is on DRBD, where each side of a split has its own copy", path)
		case strings.HasPrefix(name, "md") && blockdev.Number(path) != "":
			return fmt.Errorf("%s is on software RAID, which two hosts cannot use without quorum", path)
		case strings.HasPrefix(dir.Attribute("dm/uuid"), "LVM-"):
			if err := checkVolume(ctx, path, dir.Attribute("dm/name"), uses); err != nil {
				return err
			}
		}
	}
	for _, device := range uses.Devices {
		if own := h.stack(blockdev.Number(device)); len(own) > 0 && slices.Contains(stack, own[0]) {
			return fmt.Errorf("%s is on %s, which a service of the cluster uses", path, device)
		}
	}
	// A reservation covers the whole LUN, so any common device counts.
	for _, device := range h.reserved(ctx, uses) {
		if slices.ContainsFunc(h.stack(blockdev.Number(device)), func(dir blockdev.Device) bool { return slices.Contains(stack, dir) }) {
			return fmt.Errorf("%s is on the LUN of %s, to which a node cannot write until it has quorum and is unfenced", path, device)
		}
	}
	return nil
}

// checkVolume checks a logical volume, given its name in device mapper.
func checkVolume(ctx context.Context, path, name string, uses conf.StorageUses) error {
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
func (h Host) reserved(ctx context.Context, uses conf.StorageUses) []string {
	devices := slices.Concat(uses.Reserved, strings.Fields(h.read("/run/cluster/fence_scsi.dev")), strings.Fields(h.read("/run/cluster/fence_mpath.dev")))
	if uses.ReservesShared {
		layout, _ := lvm.Local.Layout(ctx) // the agent then finds no device either
		for _, list := range layout {
			devices = append(devices, list...)
		}
	}
	return devices
}
