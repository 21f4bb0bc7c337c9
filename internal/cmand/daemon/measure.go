package daemon

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/wait"
)

// Sizer reports the size, meaning the memory and CPU count, of this node and of its VMs. Package hypervisor
// implements it.
type Sizer interface {
	HostSize() cluster.Size
	Guests(ctx context.Context) ([]cluster.Guest, error)
}

const (
	measureInterval = time.Minute     // interval between measurements while nothing changes
	measureDelay    = 2 * time.Second // delay that merges a burst of changes into one measurement
	measureTimeout  = 5 * time.Second
	maxSizeReaders  = 8 // maximum number of goroutines that read definitions, since each may hang on storage
)

// meter computes the sizes of this node and its services from libvirt, XML files and VM records.
type meter struct {
	Sizer
	readers atomic.Int32
}

// measure returns the sizes of this node and of the services that the given predicate selects. It returns
// within measureTimeout, and omits the sizes that it could not read. Without libvirt's list of guests, it returns nothing.
func (m *meter) measure(ctx context.Context, k vmrecord.Keeper, wanted func(service string) bool) rgmanager.Measurement {
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	list, err := m.Guests(ctx)
	// The error is not logged, because the status checks report that libvirt is down.
	if err != nil {
		return rgmanager.Measurement{}
	}
	r := rgmanager.Measurement{Host: &rgmanager.HostSize{Size: m.HostSize()}, Sizes: map[string]cluster.Size{}}
	guests, managed := map[string]cluster.Guest{}, map[string]bool{}
	for _, g := range list {
		guests[g.Name] = g
	}
	for _, svc := range k.Conf.Services {
		var size cluster.Size
		for _, name := range svc.VMs {
			size, managed[name] = size.Plus(guests[name].Size), true
		}
		if svc.VM != nil {
			managed[svc.Name] = true
		}
		if !wanted(svc.FullName()) {
			continue
		}
		if svc.VM != nil {
			size = size.Plus(m.vmSize(ctx, k, svc, guests[svc.Name]))
		}
		if size.Memory > 0 {
			r.Sizes[svc.FullName()] = size
		}
	}
	unmanaged := slices.DeleteFunc(list, func(g cluster.Guest) bool { return managed[g.Name] })
	slices.SortFunc(unmanaged, func(a, b cluster.Guest) int { return strings.Compare(a.Name, b.Name) })
	r.Host.Unmanaged = unmanaged
	return r
}

// vmSize returns the size of a VM. Like the start of a VM, it prefers the XML file, then libvirt's domain,
// then the record.
func (m *meter) vmSize(ctx context.Context, k vmrecord.Keeper, svc conf.Service, guest cluster.Guest) cluster.Size {
	fromLibvirt := svc.VM.XMLFile == "" && svc.VM.Path == "" && guest.Memory > 0
	if fromLibvirt || ctx.Err() != nil || m.readers.Load() >= maxSizeReaders {
		return guest.Size
	}
	size, _ := wait.Call(ctx, func(ctx context.Context) (cluster.Size, error) {
		m.readers.Add(1)
		defer m.readers.Add(-1)
		file, _ := k.Host.DefinitionFile(context.WithoutCancel(ctx), svc) // the readiness check reports errors
		text := file.Text
		if text == "" && guest.Memory == 0 {
			text = k.Definition(&svc)
		}
		return domxml.SizeOf(text), nil
	})
	if guest.Running || size.Memory == 0 {
		return size.Max(guest.Size)
	}
	return size
}

// measureForStart returns the sizes of this node and of the selected services for the reply to a query
// of which services this node runs (rgmanager.Probe or Find). It measures nothing unless services are placed
// by memory.
func (x *Executor) measureForStart(ctx context.Context, c *conf.Config, wanted func(service string) bool) rgmanager.Measurement {
	if x.meter == nil || !c.Placement.ByMemory {
		return rgmanager.Measurement{}
	}
	return x.meter.measure(ctx, x.keeper(c), wanted)
}

// remeasure schedules a measurement. It does not block, and any goroutine may call it.
func (d *Daemon) remeasure() {
	wait.Wake(d.resized)
}

// monitorSizes measures this node and its services, periodically and after changes, until ctx ends. It sends
// nothing while the replicated state agrees with the measurement.
func (d *Daemon) monitorSizes(ctx context.Context) {
	for wait.Sleep(ctx, measureDelay) == nil {
		if !d.reportSizes(ctx) {
			continue
		}
		select {
		case <-ctx.Done():
		case <-d.resized:
		case <-time.After(measureInterval):
		}
	}
}

// reportSizes multicasts the sizes that have changed. It returns false if the cluster cannot accept a report
// yet.
func (d *Daemon) reportSizes(ctx context.Context) (done bool) {
	accepts := func(m *rgmanager.Manager) bool {
		return m != nil && m.Quorate && d.core.InStep()
	}
	var c *conf.Config
	wanted := map[string]bool{}
	d.query(ctx, func() {
		if m := d.core.Manager(); accepts(m) {
			c = m.Conf()
			for name := range m.Services {
				wanted[name] = m.Measures(d.self, name)
			}
		}
	})
	if c == nil {
		return false
	}
	r := d.executor.meter.measure(ctx, d.executor.keeper(c), func(name string) bool { return wanted[name] })
	size := d.executor.meter.HostSize()
	d.runOnLoop(ctx, func() []local.Effect {
		m := d.core.Manager()
		if done = accepts(m) && m.Conf().Version == c.Version; !done {
			return nil
		}
		if n := m.Nodes[d.self]; r.Host == nil && n != nil { // the guests that libvirt does not list may still run
			r.Host = &rgmanager.HostSize{Size: size, Unmanaged: n.Size.Unmanaged}
		}
		if news := m.News(d.self, r); !news.IsZero() {
			return d.core.Multicast(time.Now(), rgmanager.Measured{Node: d.self, Measurement: news})
		}
		return nil
	})
	return done
}
