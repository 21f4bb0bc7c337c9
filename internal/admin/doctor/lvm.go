package doctor

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"fangnetz/internal/host/lvm"
)

var clvm = regexp.MustCompile(`(?m)^\s*locking_type\s*=\s*3`)

// volumeGroups checks the locking of volume groups that several nodes use. RHCS used clvmd; current LVM uses
// lvmlockd (lvmlockd(8)).
func volumeGroups(ctx context.Context, h *host, out *notes) error {
	if clvm.MatchString(h.read("/etc/lvm/lvm.conf")) {
		out.warn("lvmconf --enable-cluster", "lvm.conf selects clvmd (locking_type = 3), which LVM no longer supports; use lvmlockd")
	}
	for _, group := range lvm.Command(h.Run).ClusteredGroups(ctx) {
		out.fault(fmt.Sprintf("vgchange -y --lock-type none --lock-opt force %s; vgchange --lock-type dlm %[1]s; vgchange --lock-start %[1]s", group),
			"volume group %s was clustered with clvmd, so LVM skips it; when no old host uses it any more, convert it on one node", group)
	}
	all, err := lvm.Command(h.Run).PhysicalVolumes(ctx)
	if errors.Is(err, exec.ErrNotFound) {
		return nil // without LVM, this node cannot use any volume group
	}
	if err != nil {
		return err
	}
	for _, g := range all {
		shared := g.LockType == "sanlock" || g.LockType == "dlm"
		switch {
		case g.Group == "": // the disk belongs to no volume group
		case shared && !h.runs("lvmlockd"):
			fix := "lvmconf --enable-cluster; service clvmd start"
			if g.LockType == "sanlock" {
				fix = "systemctl enable --now lvmlockd lvmlocks; vgchange --lock-start " + g.Group
			}
			out.fault(fix, "volume group %s is shared (%s), but lvmlockd is not running, so the node cannot activate its volumes", g.Group, g.LockType)
		case !shared && g.SystemID == "":
			// Identify the group by both UUID and disk, because cloned hosts have separate local groups with
			// the same UUID.
			if id := string(h.survey.DeviceID(ctx, g.Device)); id != "" && !strings.Contains(id, "QEMU") {
				out.fact("volume group", g.GroupUUID+" on "+id, g.Group)
			}
		}
	}
	return unusableGroups(ctx, h, out, all)
}

// unusableGroups reports shared volume groups that belong to another cluster, and devices of this cluster's
// groups that are missing from LVM's devices file. `visible` lists the devices that LVM uses.
func unusableGroups(ctx context.Context, h *host, out *notes, visible []lvm.PhysicalVolume) error {
	hasDevicesFile := h.exists("/etc/lvm/devices/system.devices")
	if !hasDevicesFile && !slices.ContainsFunc(visible, func(p lvm.PhysicalVolume) bool { return p.LockType == "dlm" }) {
		return nil
	}
	devices, err := lvm.Command(h.Run).SharedDevices(ctx, hasDevicesFile)
	reported := map[string]bool{}
	for _, d := range devices {
		hidden := !slices.ContainsFunc(visible, func(p lvm.PhysicalVolume) bool { return p.Device == d.Device })
		switch foreign := d.Cluster != "" && d.Cluster != h.Conf.Name; {
		case hidden && !foreign:
			// The suggested command is "lvm lvmdevices", because Debian installs no lvmdevices executable.
			out.warn("lvm lvmdevices --adddev "+d.Device, "LVM's devices file does not list %s, so the node cannot use the shared volume group %s", d.Device, d.Group)
		case foreign && !hidden && !reported[d.Group]:
			reported[d.Group] = true
			out.warn(fmt.Sprintf("vgchange -y --lock-type none --lock-opt force %s; vgchange --lock-type dlm %[1]s; vgchange --lock-start %[1]s # only if no other cluster uses it", d.Group),
				"volume group %s belongs to the cluster %s, so %s cannot use its volumes", d.Group, d.Cluster, h.Conf.Name)
		}
	}
	return err
}
