package hypervisor

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/host/qemuproc"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// HostSize returns the memory and CPUs of this host. It works without libvirt.
func (h *Host) HostSize() cluster.Size {
	var info syscall.Sysinfo_t
	if syscall.Sysinfo(&info) != nil {
		return cluster.Size{}
	}
	return cluster.Size{Memory: cluster.MiB(uint64(info.Totalram) * uint64(info.Unit) >> 20), CPUs: runtime.NumCPU(), HugePages: hugePagePool()}
}

// hugePagePool returns the memory that the kernel keeps for huge pages of all sizes.
func hugePagePool() cluster.MiB {
	text, _ := os.ReadFile("/proc/meminfo")
	_, rest, _ := strings.Cut(string(text), "\nHugetlb:")
	var kib int64
	_, _ = fmt.Sscan(rest, &kib) // a kernel without huge pages has no such line
	return cluster.MiB(kib >> 10)
}

// runningSize reads the size of a running VM from libvirt's status file in a directory, so it never waits for
// libvirtd. The size is zero if it is unknown.
func runningSize(dir, name string) cluster.Size {
	if dir == "" {
		return cluster.Size{}
	}
	text, _ := os.ReadFile(filepath.Join(dir, name+".xml"))
	return domxml.SizeOfStatus(string(text))
}

// Guests returns all domains of this host with their sizes.
func (h *Host) Guests(ctx context.Context) ([]cluster.Guest, error) {
	var all []cluster.Guest
	for _, c := range h.all() {
		guests, err := query(ctx, c, sizeQuery, listGuests)
		if err == nil {
			h.guests.Store(c, guests)
		} else if last, listed := h.guests.Load(c); listed && isUnanswered(err) {
			guests, err = updateGuests(ctx, c, last.([]cluster.Guest), err)
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read the sizes of the VMs: %w", err)
		}
		for _, g := range withForgotten(c, guests) {
			if slices.Contains(h.at(g.Name), c) {
				all = append(all, g)
			}
		}
	}
	return all, nil
}

// withForgotten counts each guest as running that has a QEMU, also if libvirtd calls it off or lacks it (I35).
func withForgotten(c *conn, listed []cluster.Guest) []cluster.Guest {
	if c.pidDir == "" {
		return listed
	}
	guests := slices.Clone(listed)
	for _, name := range qemuproc.Scan("").Names() {
		if i := slices.IndexFunc(guests, func(g cluster.Guest) bool { return g.Name == name }); i >= 0 {
			guests[i].Running = true
		} else {
			guests = append(guests, cluster.Guest{Name: name, Size: runningSize(c.pidDir, name), Running: true})
		}
	}
	return guests
}

// updateGuests is the fallback when one locked domain blocks the listing of all domains. It queries each
// domain of the last listing separately, and omits those that no longer exist. A domain whose query fails for
// another reason keeps its last size and counts as running. If no query succeeds, updateGuests returns
// `cause`, the error of the failed listing.
func updateGuests(ctx context.Context, c *conn, last []cluster.Guest, cause error) (guests []cluster.Guest, err error) {
	ctx, cancel := withLimit(ctx, c.limits.monitor)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, before := range last {
		wg.Go(func() {
			g, err := query(ctx, c, before.Name, withDomain(before.Name, readGuest))
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err == nil:
				g.Autostart = before.Autostart
				guests, cause = append(guests, g), nil
			case !isNoDomain(err):
				before.Running = true
				guests = append(guests, before)
			}
		})
	}
	wg.Wait()
	return guests, cause
}

// sizeQuery is the key under which Guests serializes its libvirt calls (see query). It is not a valid domain
// name, so a call that hangs blocks no query about a VM.
const sizeQuery = "/sizes"

func listGuests(_ context.Context, l *link) (guests []cluster.Guest, err error) {
	for _, autostart := range []libvirt.ConnectListAllDomainsFlags{libvirt.CONNECT_LIST_DOMAINS_NO_AUTOSTART, libvirt.CONNECT_LIST_DOMAINS_AUTOSTART} {
		domains, unlisted := l.ListAllDomains(autostart)
		err = cmp.Or(err, unlisted)
		for i := range domains {
			if err == nil {
				var g cluster.Guest
				if g, err = readGuest(&domains[i]); err == nil {
					g.Autostart = autostart == libvirt.CONNECT_LIST_DOMAINS_AUTOSTART
					guests = append(guests, g)
				}
				err = ignore(err, libvirt.ERR_NO_DOMAIN)
			}
			domains[i].Free()
		}
	}
	return guests, err
}

// readGuest returns a domain's name and size. For a running domain, it uses the larger of the current size,
// which a migration needs, and the size in the definition, which a restart needs. The definition of a busy
// domain is skipped, because reading it would wait for the domain's job lock.
func readGuest(d *libvirt.Domain) (g cluster.Guest, err error) {
	if g.Name, err = d.GetName(); err != nil {
		return g, err
	}
	info, err := d.GetInfo()
	if err != nil {
		return g, err
	}
	g.Size = cluster.Size{Memory: domxml.Memory(info.MaxMem, "KiB"), CPUs: int(info.NrVirtCpu)}
	g.Running = info.State != libvirt.DOMAIN_SHUTOFF
	switch hasPool := hugePagePool() > 0; {
	case g.Running && hasPool:
		g.HugePages = runningSize(statusDir, g.Name).HugePages
	case !g.Running && !hasPool:
		return g, nil
	}
	if m, err := read(d); err != nil || !m.Defined || m.InTransition() || g.Running && requireIdleMonitor(d) != nil {
		return g, err
	}
	definition, err := d.GetXMLDesc(libvirt.DOMAIN_XML_INACTIVE)
	g.Size = g.Max(domxml.SizeOf(definition))
	return g, err
}
