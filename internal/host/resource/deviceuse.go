package resource

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/host/qemuproc"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/blockdev"
	"fangnetz/internal/sys/mounts"
	"fangnetz/internal/sys/wait"
)

// useTime limits DeviceUses. A node that cannot tell in time reports no use, so that it prevents no failover.
const useTime = 3 * time.Second

// DeviceUses returns what uses the devices of the <fs> resources of some groups on this node, by group. It opens no
// device, so hung storage does not delay it, and it disturbs no program that needs a device exclusively.
func (h *Host) DeviceUses(ctx context.Context, text string, groups map[string]cluster.Orders) map[string][]cluster.DeviceUse {
	read, err := h.read(ctx, text)
	if err != nil {
		return nil // the start reports the error
	}
	ctx, cancel := context.WithTimeout(ctx, useTime)
	defer cancel()
	uses, _ := wait.Call(ctx, func(ctx context.Context) (map[string][]cluster.DeviceUse, error) {
		found, survey := map[string][]cluster.DeviceUse{}, useSurvey{sync.OnceValue(allMounts), sync.OnceValue(blockdev.Writers)}
		for name, orders := range groups {
			for _, t := range startsOf(ctx, read.tree.group(name)) {
				for _, number := range survey.devicesOf(t, orders.Devices[devicePath(t.device())]) {
					if use := survey.useOf(number, filepath.Clean(t.attr("mountpoint"))); use.By != "" {
						use.Path, use.ID = devicePath(t.device()), string(blockdev.Numbered("", number).ID())
						found[name] = append(found[name], use.DeviceUse)
					}
				}
			}
		}
		return found, nil
	})
	return uses
}

// startsOf returns the starts of all resources in a group, which may be nil.
func startsOf(ctx context.Context, group *TreeNode) (all []*task) {
	if group == nil {
		return nil
	}
	for _, p := range inStartOrder(group.Ordered(Up)) {
		all = append(all, &task{ctx: ctx, call: p.call(Action{Name: "start"})})
	}
	return all
}

// useSurvey reads /proc once for all resources.
type useSurvey struct {
	mounts  func() []strayMount
	writers func() map[string]int
}

// devicesOf returns the numbers of the devices that may hold the file system of an <fs>: the one with its name, and
// those with its identity that are mounted or open under any name.
func (s useSurvey) devicesOf(t *task, identity string) []string {
	if t.call.Type != "fs" {
		return nil
	}
	var numbers []string
	if identity != "" {
		numbers = slices.Collect(maps.Keys(s.writers()))
		for _, m := range s.mounts() {
			numbers = append(numbers, deviceOf(m.Mount))
		}
	}
	slices.Sort(numbers)
	named := t.deviceNumber()
	numbers = slices.DeleteFunc(slices.Compact(numbers), func(number string) bool {
		return number == named || string(blockdev.Numbered("", number).ID()) != identity
	})
	if named != "" {
		numbers = append(numbers, named)
	}
	return numbers
}

// foundUse is what uses a device or file. By is empty if nothing does.
type foundUse struct {
	diskuse.HostUse
	readOnly bool
}

// useOf returns what uses a device, given by its number, or a file. `point` is where its resource mounts it, if it has one.
func (s useSurvey) useOf(key, point string) (use foundUse) {
	name := blockdev.Numbered("", key).Name()
	mounted := slices.DeleteFunc(slices.Clone(s.mounts()), func(m strayMount) bool { return deviceOf(m.Mount) != key })
	onHost := slices.DeleteFunc(slices.Clone(mounted), func(m strayMount) bool { return !m.onHost() })
	switch {
	case len(mounted) > 0 && slices.Contains(clusterTypes, mounted[0].Type) && point != "":
	case len(mounted) > 0:
		use.By = "mounted on " + append(onHost, mounted...)[0].describe()
		use.readOnly = !slices.ContainsFunc(mounted, func(m strayMount) bool { return !m.Has("ro") })
		use.InPlace = len(onHost) > 0 && !slices.ContainsFunc(onHost, func(m strayMount) bool { return m.Point != point })
		use.Passive = use.readOnly
		if len(onHost) > 0 {
			use.Point = onHost[0].Point
		}
	case !filepath.IsAbs(key) && hasDriver(name):
		options, _ := os.ReadFile("/proc/fs/ext4/" + name + "/options") // XFS does not tell
		ctx, cancel := context.WithTimeout(context.Background(), useTime/3)
		defer cancel()
		holders, _ := wait.Call(ctx, func(context.Context) (string, error) { return holdersOf(key), nil }) // a busy host has many files
		use.By, use.readOnly = "unmounted, but still used by "+cmp.Or(holders, "a process or the kernel"), strings.HasPrefix(string(options), "ro\n")
	case s.writers()[key] != 0:
		use.By, use.Passive = "open for writing in "+describeProcess(s.writers()[key]), true
	}
	return use
}

// HostUses returns what may write to the devices and files that are `wanted`, except libvirt's guests. Without `hidden`, it is cheap, and
// finds only the host's own mounts. It accesses no storage.
func HostUses(hidden bool, wanted func(key string) bool) map[string]diskuse.HostUse {
	survey := useSurvey{sync.OnceValue(hostMounts), func() map[string]int { return nil }}
	var keys []string
	if hidden {
		guests := qemuproc.Scan("/")
		writers := blockdev.WritersExcept(func(pid int) bool { name, _ := guests.Identify(pid, nil); return name != "" })
		survey = useSurvey{sync.OnceValue(allMounts), func() map[string]int { return writers }}
		keys = slices.Collect(maps.Keys(writers))
		drivers, _ := filepath.Glob("/sys/fs/*/*")
		for _, dir := range drivers {
			keys = append(keys, blockdev.At("/sys/class/block/"+filepath.Base(dir)).Attribute("dev"))
		}
	}
	for _, m := range survey.mounts() {
		keys = append(keys, deviceOf(m.Mount))
	}
	found := map[string]diskuse.HostUse{}
	for _, key := range slices.Compact(slices.Sorted(slices.Values(keys))) {
		if noDevice := key == "" || strings.HasPrefix(key, "0:"); noDevice || !wanted(key) {
			continue
		}
		if use := survey.useOf(key, ""); use.By != "" && !use.readOnly {
			found[key] = use.HostUse
		}
	}
	return found
}

func hostMounts() (found []strayMount) {
	table, _ := mounts.Active("") // /proc is always there
	for _, m := range slices.Backward(table) {
		found = append(found, strayMount{m, []int{os.Getpid()}})
	}
	return found
}

// clusterTypes are the file systems that several nodes may mount. An <fs> without fstype accepts them.
var clusterTypes = []string{"gfs2", "ocfs2"}

// deviceNumber returns MAJOR:MINOR of the resource's device, or of a loop device on its image file, or "". It can hang
// on a path outside /dev.
func (t *task) deviceNumber() string {
	path := devicePath(t.device())
	loops, _ := filepath.Glob("/sys/block/loop*")
	for _, dir := range loops {
		if loop := blockdev.Device(dir); loop.Attribute("loop/backing_file") == path {
			return loop.Attribute("dev")
		}
	}
	return blockdev.Number(t.resolveDevice())
}

// resolveDevice returns the path of the resource's device. Without udev, a label or UUID has no link.
func (t *task) resolveDevice() string {
	path := devicePath(t.device())
	if _, err := os.Lstat("/run/udev/control"); path != t.device() && err != nil {
		if found, err := t.run("findfs", t.device()); err == nil {
			return found
		}
	}
	return path
}

// deviceOf returns the number of a mount's device. btrfs has a device number of its own.
func deviceOf(m mounts.Mount) string {
	if m.Type == "btrfs" && cluster.InDev(m.Device) {
		return cmp.Or(blockdev.Number(m.Device), m.Number)
	}
	return m.Number
}

// hasDriver reports whether ext4 or XFS, which list their devices, has a file system on the named device.
func hasDriver(name string) bool {
	drivers, _ := filepath.Glob("/sys/fs/*/" + name)
	return len(drivers) > 0
}

// checkIdentity refuses to mount another device than the one on which the service has last run, or only a part of it.
func (t *task) checkIdentity(number string) error {
	path := devicePath(t.device())
	found, wanted := string(blockdev.Numbered("", number).ID()), cluster.OrdersOf(t.ctx).Devices[path]
	if cluster.DifferentDevices(found, wanted) {
		return lacking(t.refuse(2, "%s", cluster.OtherDevice(path, found, wanted)))
	}
	smaller := func() string {
		return cluster.SmallerDevice(path, blockdev.Numbered("", number).Size(), cluster.OrdersOf(t.ctx).Sizes[path])
	}
	if smaller() == "" {
		return nil
	}
	err := blockdev.Rescan(t.ctx, t.resolveDevice())
	if text := smaller(); text != "" {
		return lacking(t.refuse(2, "%v", errors.Join(errors.New(text), err)))
	}
	return nil
}
