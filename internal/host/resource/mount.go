package resource

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/blockdev"
	"fangnetz/internal/sys/wait"
)

// diskTypes are the file system types that the fs agent accepts. checkedTypes are those on which it runs
// fsck before each mount; the others have a journal.
var (
	diskTypes    = []string{"", "ext2", "ext3", "ext4", "btrfs", "jfs", "xfs", "reiserfs", "vfat", "vxfs"}
	checkedTypes = []string{"", "ext2", "vfat"}
)

// volume describes the file system that a resource mounts.
type volume struct {
	device, point string
	fstype        string // if empty, mount(8) detects the type
	options       string
}

// mount implements the file system agents (docs/dev/rhcs/services.md, "What the agents do").
func (t *task) mount() error {
	v, err := t.volume()
	if err != nil {
		return err
	}
	if t.call.Action == "stop" {
		if t.on("no_unmount") || t.call.Type == "clusterfs" && (!t.on("force_unmount") || t.call.Others > 0) {
			// Delete the record of the mount, because the next start may use another device.
			if t.call.Others == 0 {
				t.keep(nil)
			}
			return nil
		}
		return t.detach(v)
	}
	own, other, err := t.inspectMount(v)
	if err != nil {
		return err
	}
	switch t.call.Action {
	case "start":
		switch {
		case other:
			return t.inUse(v)
		case own:
			return nil
		}
		return t.attach(v)
	case "status":
		if !own || other {
			return t.fail(7, "%s is not mounted on %s", v.device, v.point)
		}
		return t.usable(v)
	case "recover":
		return t.fail(1, "%s must be restarted", t.call.Resource)
	}
	return nil
}

// device returns the device attribute. Surrounding spaces are removed, as the RHCS shell agents did,
// unless a path with those spaces exists.
func (t *task) device() string {
	name := t.attr("device")
	trimmed := strings.TrimSpace(name)
	if trimmed == name {
		return name
	}
	if _, err := os.Lstat(name); err == nil {
		return name
	}
	return trimmed
}

// volume returns the volume that the resource's attributes describe, or an error if they are invalid.
func (t *task) volume() (volume, error) {
	v := volume{t.device(), filepath.Clean(t.attr("mountpoint")), t.attr("fstype"), t.attr("options")}
	refuse := func() (volume, error) {
		return v, t.refuse(2, "fstype %q is not supported by <%s>", v.fstype, t.call.Type)
	}
	defaults := ""
	switch t.call.Type {
	case "fs":
		if !slices.Contains(diskTypes, v.fstype) {
			return refuse()
		}
	case "clusterfs":
		if v.fstype != "gfs" && v.fstype != "gfs2" && v.fstype != "" {
			return refuse()
		}
	case "bind-mount":
		v.device, v.fstype, defaults = t.attr("source"), "none", "bind"
	case "netfs":
		host := t.attr("host")
		if strings.Contains(host, ":") && !strings.HasPrefix(host, "[") {
			host = "[" + host + "]"
		}
		v.device, defaults = host+":"+t.attr("export"), "sync,soft,noac"
		switch v.fstype {
		case "":
			v.fstype = "nfs"
		case "nfs", "nfs4":
		case "cifs":
			v.device, defaults = "//"+t.attr("host")+"/"+strings.TrimPrefix(t.attr("export"), "/"), "guest"
		default:
			return refuse()
		}
	}
	if v.options == "" {
		v.options = defaults
	}
	if !filepath.IsAbs(v.point) || v.point == "/" {
		return v, t.refuse(2, "mountpoint %q is invalid; expected an absolute path other than /", t.attr("mountpoint"))
	}
	return v, nil
}

// mounts lists the mounts on the volume's mount point, with the topmost last. Each is identified by its
// mount ID and device number, which do not change when a device or directory is renamed. The list comes
// from the kernel's mount table, because accessing a file system could hang.
func (t *task) mounts(v volume) ([]string, error) {
	out, there, err := t.find("ID,MAJ:MIN", "--mountpoint", v.point)
	if err != nil || !there {
		return nil, err
	}
	all, err := parseMounts(out)
	if err != nil {
		return nil, t.fail(1, "%v", err)
	}
	if t.call.Type == "bind-mount" {
		// Add the inode, because a bind mount of another directory on the same device may get the same mount
		// ID and device number.
		if file, err := t.file(v.point); err == nil {
			all[len(all)-1] += " " + file
		}
	}
	return all, nil
}

// noteOfMount returns the path of the file that records what a start has mounted. The record is needed
// because a symbolic link to the device or source may point elsewhere by the time of the stop.
func (t *task) noteOfMount() string { return t.note("mounted " + t.call.Resource) }

// keep records the topmost of the given mounts as the resource's own. An empty list deletes the record.
// If the record cannot be written, the mount is later identified by its device name.
func (t *task) keep(mounts []string) {
	if t.mounted = ""; len(mounts) > 0 {
		t.mounted = mounts[len(mounts)-1]
		if t.call.Type == "fs" {
			t.mounted = words(t.mounted, diskSequence(strings.Fields(t.mounted)[1]))
		}
	}
	switch {
	case t.StateDir == "":
	case len(mounts) == 0:
		_ = os.Remove(t.noteOfMount())
	default:
		_ = os.MkdirAll(t.StateDir, 0o700)
		_ = os.WriteFile(t.noteOfMount(), []byte(t.mounted), 0o600)
	}
}

// noted returns the recorded identity of the resource's own mount (see task.keep), or "" if there is none.
func (t *task) noted() string {
	if t.StateDir == "" || t.mounted != "" {
		return t.mounted
	}
	text, _ := os.ReadFile(t.noteOfMount())
	return string(text)
}

// notedDevice returns the device number and the disk sequence of an <fs>'s own mount. Each is "" if it was not recorded.
func (t *task) notedDevice() (number, sequence string) {
	fields := append(strings.Fields(t.noted()), "", "", "")
	return fields[1], fields[2]
}

// inspectMount examines the volume's mount point. `own` reports whether the volume is mounted there. `other` reports
// whether the topmost mount is a different one, such as an administrator's, which must not be touched. If
// both are true, that different mount covers the volume.
func (t *task) inspectMount(v volume) (own, other bool, err error) {
	all, err := t.mounts(v)
	if err != nil || len(all) == 0 {
		return false, false, err
	}
	noted := t.noted()
	if i := slices.IndexFunc(all, func(m string) bool { return strings.HasPrefix(noted+" ", m+" ") }); i >= 0 {
		return true, i < len(all)-1, nil
	}
	own, err = t.owns(v, strings.Fields(all[len(all)-1]), noted != "" || t.call.First || t.call.Action == "start")
	if own && (t.call.Action == "start" || t.call.Action == "stop" && t.call.Type == "fs") {
		t.keep(all)
	}
	// If no mount was recorded, any mount that is hidden under the topmost one may be the volume.
	return own || noted == "" && len(all) > 1, !own, err
}

// find runs findmnt(8), and reports whether it found a mount. findmnt exits with status 1 and no output
// if nothing matches. Any other failure is an error, because it does not prove that nothing is mounted.
func (t *task) find(column string, args ...string) (string, bool, error) {
	out, err := t.run("findmnt", append([]string{"--kernel", "--noheadings", "--output", column}, args...)...)
	if err != nil && (out != "" || exitCode(err) != 1) {
		return "", false, err
	}
	if err == nil && out == "" {
		return "", false, t.fail(1, "%v", unparsable("findmnt", out))
	}
	return out, err == nil, nil
}

// owns uses the device name to decide whether an unrecorded mount is the volume. In case of doubt it returns
// false if `strict` is set, and otherwise true, so that a stop does not leave the volume mounted.
func (t *task) owns(v volume, mount []string, strict bool) (bool, error) {
	switch {
	case t.call.Type == "netfs" && v.fstype != "cifs":
		source, _, err := t.find("SOURCE", "--mountpoint", v.point)
		return strings.TrimRight(source[strings.LastIndexByte(source, '\n')+1:], "/") == strings.TrimRight(v.device, "/"), err
	case t.call.Type == "bind-mount":
		source, err := t.file(v.device)
		if err != nil || len(mount) < 3 {
			return !strict, nil
		}
		return source == mount[2], nil
	}
	disk, err := t.numberOf(v.device)
	if err != nil {
		return false, err
	}
	if disk == mount[1] {
		return true, nil
	}
	if strict {
		same, _, err := t.find("ID", "--mountpoint", v.point, "--source", v.device)
		return slices.Contains(strings.Fields(same), mount[0]), err
	}
	// The device numbers differ, but the mount may be the volume anyway: btrfs uses a virtual device
	// number, and a disk that was lost may have returned with a different number.
	_, err = os.Stat("/sys/dev/block/" + mount[1])
	return disk == "" || err != nil, nil
}

// devicePath returns the path for a device such as LABEL=data.
func devicePath(device string) string {
	for _, by := range []string{"LABEL", "UUID", "PARTLABEL", "PARTUUID"} {
		if name, ok := strings.CutPrefix(device, by+"="); ok {
			device = "/dev/disk/by-" + strings.ToLower(by) + "/" + strings.Trim(name, `"`)
		}
	}
	return device
}

// numberOf returns the MAJOR:MINOR of a block device, as in the mount table, or "" if there is no such
// device.
func (t *task) numberOf(device string) (string, error) {
	// stat runs as a program because the device may be an image file on a disk that hangs.
	text, err := t.run("stat", "--dereference", deviceFormat, "--", devicePath(device))
	if err != nil {
		// The error is dropped, because the caller does not treat "" as proof that the disk is unmounted.
		return "", nil
	}
	number, err := parseDevice(text)
	if err != nil {
		return "", t.fail(1, "%v", err)
	}
	return number, nil
}

func (t *task) inUse(v volume) error {
	return t.refuse(2, "Cannot mount %s on %s, the device or mount point is already in use!", v.device, v.point)
}

// attach mounts a volume.
func (t *task) attach(v volume) error {
	if t.call.Type != "fs" && t.call.Type != "clusterfs" {
		return t.mountVolume(v)
	}
	number, _ := t.numberOf(v.device) // mount reports a missing device
	if err := t.checkIdentity(number); err != nil {
		return err
	}
	// fsck and the file system read the device through the page cache.
	_, err := wait.Call(t.ctx, func(context.Context) (struct{}, error) { return struct{}{}, blockdev.FlushCache(devicePath(v.device)) })
	if err == nil {
		err = t.prepare(v, number)
	}
	if err == nil {
		err = t.mountVolume(v)
	}
	if err != nil && number == "" && cluster.InDev(v.device) {
		return lacking(err)
	}
	return err
}

// prepare checks that the device of an <fs> is free, and runs fsck if its type or force_fsck requires that.
func (t *task) prepare(v volume, number string) error {
	if t.call.Type != "fs" {
		return nil
	}
	if cluster.OrdersOf(t.ctx).InPlace && t.unreleased(v) != "" {
		return nil // the new mount shares the file system that the kernel still has
	}
	at, used, err := t.find("TARGET", "--source", v.device)
	switch {
	case err != nil:
		return err
	case used:
		return t.refuse(2, "Cannot mount %s on %s, the device or mount point is already in use! It is mounted on %s", v.device, v.point, at)
	case t.claimed(number, v.device):
		return t.refuse(2, "Cannot mount %s on %s, the device or mount point is already in use! It is used by %s", v.device, v.point, holdersOf(number))
	case slices.Contains(checkedTypes, v.fstype) || t.on("force_fsck"):
		return t.repair(v)
	}
	return nil
}

func (t *task) mountVolume(v volume) error {
	if _, err := t.run("mkdir", "--parents", "--", v.point); err != nil {
		return err
	}
	var args []string
	if v.fstype != "" && v.fstype != "none" {
		args = append(args, "-t", v.fstype)
	}
	if v.options != "" {
		args = append(args, "-o", v.options)
	}
	if out, err := t.run("mount", append(args, "--", v.device, v.point)...); err != nil {
		return t.fail(1, "cannot mount %s on %s: %s", v.device, v.point, out)
	}
	all, err := t.mounts(v)
	if err != nil || len(all) == 0 {
		return t.fail(1, "mount reported success, but %s is not mounted: %v", v.point, err)
	}
	t.keep(all)
	return nil
}

// repair runs fsck(8) to fix the errors that need no confirmation. Exit status 1 means that errors were
// fixed.
func (t *task) repair(v volume) error {
	args := []string{"-p"}
	if v.fstype != "" {
		args = append(args, "-t", v.fstype)
	}
	out, err := t.run("fsck", append(args, v.device)...)
	if code := exitCode(err); code > 1 || code < 0 {
		return t.fail(1, "fsck of %s failed: %s", v.device, out)
	}
	return nil
}

// fence resets this host if the stop of a resource with self_fence has failed for any reason, and the
// volume is still in use. It does not reset the host in these cases:
//   - The stop was canceled, or an administrator has requested it.
//   - It is an initial stop (Call.First), before which the cluster has started nothing here.
//   - The stop exceeded a shortened timeout (Call.Hard). inquorate_timeout handles a node without quorum.
func (t *task) fence(failed error) {
	cause := context.Cause(t.ctx)
	cutShort := cause != nil && (t.call.Hard || !errors.Is(cause, errLimit))
	spared := t.call.First || cutShort || cluster.OrdersOf(t.ctx).Requested
	if t.Reset != nil && t.on("self_fence") && !spared && t.holdsStorage() {
		t.Reset(failed.Error())
	}
}

// holdsStorage reports whether the resource's volume may still be active or mounted.
func (t *task) holdsStorage() bool {
	if t.call.Type == "lvm" {
		return t.configuredVolume().Active("")
	}
	v, err := t.volume()
	if err != nil || !t.held && t.noted() == "" {
		return false
	}
	var cancel context.CancelFunc
	// Use a new context, because the context of the stop may have expired.
	t.ctx, cancel = context.WithTimeout(context.Background(), termTime)
	defer cancel()
	own, _, err := t.inspectMount(v)
	return own || err != nil || t.unreleased(v) != ""
}

// usable checks that a mounted file system works. At check depth 10 or more it lists the mount point. At
// depth 20 or more it also writes a file there, unless the mount is configured as read-only.
func (t *task) usable(v volume) error {
	if t.call.Depth < 10 || t.attr("quick_status") == "1" {
		return nil
	}
	if out, err := t.run("ls", "--", v.point); err != nil {
		return t.fail(1, "cannot read %s: %s", v.point, out)
	}
	if t.call.Depth < 20 || slices.Contains(strings.Split(v.options, ","), "ro") {
		return nil
	}
	// Use a separate process, because the file system may hang.
	if out, err := t.run("sh", "-c", `f=$(mktemp -p "$1" .check_writable.XXXXXX) && rm -f "$f"`, "sh", v.point); err != nil {
		return t.fail(1, "cannot write to %s: %s", v.point, out)
	}
	return nil
}
