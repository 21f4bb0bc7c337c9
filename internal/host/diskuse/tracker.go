package diskuse

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/wait"
)

const (
	// lookupTime limits all reads of one call. An image on storage that hangs is compared by its name only.
	lookupTime    = 2 * time.Second
	parallelReads = 8
)

// Tracker describes the managed VMs for one node. It is safe for concurrent use.
type Tracker struct {
	Node    cluster.NodeID
	Records *vmrecord.Store
	// File reads the XML file of a VM, as vmrecord.Host.DefinitionFile does.
	File func(context.Context, conf.Service) (vmrecord.XMLFile, error)
	// StatusDir holds libvirt's status files of running domains.
	StatusDir string

	entries   sync.Map // entry by service name
	paths     sync.Map // the latest result of Resolve, by image
	resolving sync.Map // the images whose Resolve has not returned
}

// entry is a VM as one record and one configuration describe it.
type entry struct {
	VM
	hash string
	conf *conf.Config
}

// All returns the managed VMs. It reads a VM's XML file and links again if its record or the configuration has
// changed, or if `reread` selects its service.
func (t *Tracker) All(ctx context.Context, c *conf.Config, reread func(service string) bool) []VM {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	all := make([]VM, 0, len(c.Services))
	var due []*conf.Service
	for i := range c.Services {
		svc := &c.Services[i]
		for _, name := range svc.VMs {
			all = append(all, VM{Service: svc.FullName(), Name: name})
		}
		if svc.VM == nil {
			continue
		}
		if vm, current := t.cached(c, svc.FullName()); current && !reread(svc.FullName()) {
			all = append(all, vm)
		} else {
			due = append(due, svc)
		}
	}
	return append(all, wait.Map(due, parallelReads, func(svc *conf.Service) VM { return t.read(ctx, c, svc) })...)
}

// Of returns one managed VM, as All does with Cached. Another service has no images.
func (t *Tracker) Of(ctx context.Context, c *conf.Config, service string) VM {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	vm, current := t.cached(c, service)
	if svc := c.Service(service); !current && svc != nil && svc.VM != nil {
		return t.read(ctx, c, svc)
	}
	return vm
}

// Released describes a VM that has left cluster.conf by its record, without the disks that are local to a host.
func (t *Tracker) Released(ctx context.Context, c *conf.Config, service string) VM {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	svc := conf.Service{Type: "vm", Name: strings.TrimPrefix(service, "vm:"), VM: &conf.VM{}}
	return t.read(ctx, c, &svc).Only(func(i Image) bool { return !i.Local })
}

func (t *Tracker) cached(c *conf.Config, service string) (_ VM, current bool) {
	stored, _ := t.entries.Load(service)
	e, _ := stored.(entry)
	return e.VM, e.conf == c && e.hash == t.Records.Hash(service)
}

// Cached is the argument of All that selects no service.
func Cached(string) bool { return false }

func (t *Tracker) read(ctx context.Context, c *conf.Config, svc *conf.Service) VM {
	// The start of the VM reports the errors. Whatever is readable counts here.
	stored, _ := wait.Call(ctx, func(context.Context) (vmrecord.Copy, error) { return t.Records.Newest(svc.FullName()) })
	file, _ := t.File(ctx, *svc)
	record, _ := stored.ForFile(file, t.Node)
	resolve := func(image string) string { return t.resolve(ctx, image) }
	var vm VM
	if domain, err := domxml.Open(cmp.Or(file.Text, record.Definition)); err == nil {
		if !record.File.Other {
			record.Apply(domain, vmrecord.Unresolved)
		}
		vm = Of(domain.Domain, resolve)
	}
	next := len(vm.Images)
	for _, d := range record.Disks {
		if disk, err := domxml.ParseDisk(d.XML); err == nil {
			vm.add(disk, resolve)
		}
		if d.XML = ""; len(record.File.Former) > 0 {
			vm.Disks, vm.Former = append(vm.Disks, d), record.File.Former
		}
	}
	vm.Nodes = c.AllowedNodes(svc.Domain)
	vm.Elsewhere = !slices.Contains(vm.Nodes, t.Node)
	for i := range vm.Images {
		image := &vm.Images[i]
		place := record.Storage[image.Names[0]]
		image.LastRun, image.Local = i >= next, place.Kind == vmrecord.LocalStorage
		image.RanOn = slices.ContainsFunc(record.Disks, func(d vmrecord.Disk) bool { return slices.Contains(d.Backing, image.Names[0]) })
		image.Fingerprint = record.Chains.Backing[image.Names[0]]
		image.Away = image.Variables && stored.Version.Holder != t.Node
		if image.Guarded = place.Device != "" && !image.Local; image.Guarded || vm.Elsewhere {
			image.Device = place.Device
		}
	}
	if vm.Elsewhere {
		vm = vm.Only(func(i Image) bool { return !i.Local })
	}
	vm.Service, vm.Name, vm.UUID = svc.FullName(), svc.Name, cmp.Or(vm.UUID, record.UUID)
	if previous, known := t.entries.Load(vm.Service); known && ctx.Err() != nil && stored.Version.IsZero() {
		return previous.(entry).VM
	}
	t.entries.Store(vm.Service, entry{vm, stored.Version.Hash, c})
	return vm
}

// resolve is Resolve with a timeout. Storage that hangs costs one thread for each image.
func (t *Tracker) resolve(ctx context.Context, image string) string {
	if _, pending := t.resolving.LoadOrStore(image, true); !pending {
		wait.Call(ctx, func(context.Context) (struct{}, error) {
			defer t.resolving.Delete(image)
			t.paths.Store(image, Resolve(image))
			return struct{}{}, nil
		})
	}
	if path, known := t.paths.Load(image); known {
		return path.(string)
	}
	return image
}

// Rivals returns the services that must not run while a VM does.
func (t *Tracker) Rivals(ctx context.Context, c *conf.Config, service string) []string {
	all := t.All(ctx, c, func(name string) bool { return name == service })
	if i := slices.IndexFunc(all, func(vm VM) bool { return vm.Service == service }); i >= 0 {
		return all[i].NextStart().Rivals(all)
	}
	return nil
}

// Unmanaged returns the running domains of this node that have no VM record, because they are no <vm> service.
func (t *Tracker) Unmanaged(ctx context.Context, c *conf.Config) []VM {
	var domains []domxml.Domain
	entries, _ := os.ReadDir(t.StatusDir) // it is missing until libvirtd has run
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), ".xml"); ok && c.Service("vm:"+name) == nil {
			text, _ := os.ReadFile(filepath.Join(t.StatusDir, e.Name())) // the domain may just have stopped
			if domain, err := domxml.ParseStatus(string(text)); err == nil {
				domains = append(domains, domain)
			}
		}
	}
	return t.Described(ctx, domains)
}

// Described describes running guests, also those of another host, with the names of their images resolved on this node.
func (t *Tracker) Described(ctx context.Context, domains []domxml.Domain) (guests []VM) {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	for _, domain := range domains {
		guests = append(guests, Of(domain, func(image string) string { return t.resolve(ctx, image) }).Writing())
	}
	return guests
}

// UserAmong returns the name of a guest that has the UUID of a managed VM or writes to one of its images, or "".
func (t *Tracker) UserAmong(ctx context.Context, c *conf.Config, svc *conf.Service, guests []VM) string {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	vm := t.read(ctx, c, svc).NextStart()
	conflicts := vm.Conflicts()
	if i := slices.IndexFunc(guests, func(g VM) bool { return vm.SameUUID(g) || conflicts(g) }); i >= 0 {
		return guests[i].Name
	}
	return ""
}

// Detached returns a VM with only one disk, given as a <disk> element, that its guest has lost. It also names another VM that has
// that disk now, in any state: a managed one, or one that this node has defined.
func (t *Tracker) Detached(ctx context.Context, c *conf.Config, service, element string) (vm VM, user string) {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	vm = t.Of(ctx, c, service).Only(func(Image) bool { return false })
	disk, _ := domxml.ParseDisk(element) // an invalid one has no image
	vm.add(disk, func(image string) string { return t.resolve(ctx, image) })
	conflicts, managed := vm.Conflicts(), t.All(ctx, c, Cached)
	for _, other := range slices.Concat(managed, Defined("", managed)) {
		if other.Name != vm.Name && conflicts(other) {
			return vm, cmp.Or(other.Service, other.Name)
		}
	}
	return vm, ""
}
