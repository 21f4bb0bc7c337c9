package mirror

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"fangnetz/internal/host/drbd"
	"fangnetz/internal/model/cluster"
)

// rereadInterval is how often the configuration is read although no file in drbd.ConfigDir has changed.
const rereadInterval = 30 * time.Second

// files is DRBD's configuration as it was last read.
type files struct {
	resources []drbd.Resource // kept while a file has an error
	settings  map[string]drbd.Settings
	err       error
	stamp     string
	at        time.Time
}

// refresh reads the configuration if it may have changed, and reports whether it did.
func (f *files) refresh(ctx context.Context, system System, force bool) bool {
	stamp := system.FilesStamp()
	if current := stamp == f.stamp && time.Since(f.at) < rereadInterval; current && !force {
		return false
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commandTime) // other callers get the same result
	defer cancel()
	f.stamp, f.at = stamp, time.Now()
	resources, err := system.Config(ctx)
	if f.err = err; err == nil {
		devices, _ := system.Devices(ctx) // the round reports the error
		f.resources = drbd.WithUndefined(resources, devices)
	}
	if f.err == nil && len(resources) > 0 {
		f.settings, f.err = system.Settings(ctx)
	}
	return true
}

// load brings the records up to date with cluster.conf, the VMs' disks and DRBD's files.
func (k *Keeper) load(ctx context.Context, force bool) error {
	k.loading.Lock()
	defer k.loading.Unlock()
	in, err := k.Cluster.Inventory(ctx)
	if err != nil {
		return err
	}
	if !in.Config.ManageDRBD {
		k.files = files{}
	}
	force = force || len(k.where(func(r *resource) bool { return r.managed && r.problem != "" })) > 0 // to notice the repair
	fresh := in.Config.ManageDRBD && k.files.refresh(ctx, k.System, force)
	k.register(in)
	for vm, images := range in.Disks {
		in.Disks[vm] = devicePaths(images)
	}
	for _, r := range k.where(func(*resource) bool { return true }) {
		k.update(r, func() { k.describe(r, in, fresh) })
	}
	return k.files.err
}

// register creates the records of new resources, and of those that an earlier cmand has managed.
func (k *Keeper) register(in Inventory) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.inventory = in
	add := func(name string, stored *drbd.Mark) {
		r := &resource{name: name, turn: make(chan struct{}, 1)}
		if stored != nil {
			r.stored, r.mark, r.managed = stored, *stored, true
		}
		k.resources[name] = r
	}
	if k.resources == nil {
		k.resources, k.fencing = map[string]*resource{}, make(chan struct{}, 1)
		for name, stored := range k.System.Marks() {
			add(name, stored)
		}
	}
	for _, r := range k.files.resources {
		if k.resources[r.Name] == nil {
			add(r.Name, nil)
		}
	}
}

// describe sets the parts of a record that follow from the configuration.
func (k *Keeper) describe(r *resource, in Inventory, fresh bool) {
	i := slices.IndexFunc(k.files.resources, func(o drbd.Resource) bool { return o.Name == r.name })
	if i < 0 {
		r.config, r.vms, r.raised, r.managed = drbd.Resource{}, nil, false, r.managed && k.files.err != nil
		return
	}
	r.config, r.vms = k.files.resources[i], nil
	for vm, paths := range in.Disks {
		if slices.ContainsFunc(paths, r.config.Has) {
			r.vms = append(r.vms, vm)
		}
	}
	slices.Sort(r.vms)
	users := len(r.vms)
	if r.holds > 0 || r.mark.Promoted { // the VM's record does not list it yet, or no longer
		users = max(1, users)
	}
	running := k.files.settings[r.name]
	r.peer, r.managed = peerOf(r.config, in.Config, k.Self), manages(r.config, users, isStacked(r.config), in.Services)
	if r.problem = misconfiguration(r.config, running, r.peer); k.files.err != nil {
		r.problem = "cannot be promoted, and its handler cannot run: " + k.files.err.Error()
	}
	if fresh && r.managed && running.TwoPrimaries && r.problem == "" {
		r.opened, r.mark.Unsettled, r.mark.Promoted = true, true, true
	}
}

// devicePaths returns the images in /dev, each also with the target of its link.
func devicePaths(images []string) (paths []string) {
	for _, path := range images {
		if cluster.InDev(path) {
			target, _ := filepath.EvalSymlinks(path) // the resource may be down
			paths = append(paths, filepath.Clean(path), target)
		}
	}
	return paths
}

func isStacked(r drbd.Resource) bool {
	return slices.ContainsFunc(r.Self.Volumes, func(v drbd.Volume) bool {
		holders, _ := os.ReadDir("/sys/block/" + filepath.Base(v.Path()) + "/holders") // the resource may be down
		return len(holders) > 0
	})
}

// resourcesOf returns the resources that cmand manages if a VM has the given images.
func (k *Keeper) resourcesOf(ctx context.Context, vm string, images []string, reread bool) ([]*resource, error) {
	paths := devicePaths(images)
	if !slices.ContainsFunc(paths, func(path string) bool { return strings.HasPrefix(path, "/dev/drbd") }) {
		return nil, nil
	}
	err := k.load(ctx, reread)
	return k.where(func(r *resource) bool {
		users := len(r.vms)
		if !slices.Contains(r.vms, vm) {
			users++
		}
		isService := k.inventory.Config.Service("vm:"+vm) != nil // and not a part of a <service>
		return isService && slices.ContainsFunc(paths, r.config.Has) && manages(r.config, users, false, k.inventory.Services)
	}), err
}
