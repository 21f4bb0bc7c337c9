package readiness

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// A guest keeps the CPU and the machine type with which it started, whatever its definition says now. Its node
// describes them as a Guest, and the target of a migration checks that description.

// needGuest is the kind of need that a Guest has.
const needGuest cluster.NeedKind = "running guest"

// Guest is the virtual hardware that some running VMs have in common.
type Guest struct {
	Platform Platform
	CPU      string   `json:",omitempty"` // the <cpu> element, if it names a model
	Services []string // sorted
}

// IsVirtual reports whether the CPU of a host says that it runs under a hypervisor. Only x86 has that flag.
func IsVirtual(root string) bool {
	text, _ := os.ReadFile(root + "/proc/cpuinfo")
	return slices.Contains(strings.Fields(string(text)), "hypervisor")
}

// HostCPU returns the CPU model of a host, or "" if it is unknown. It leaves out the flags, because a new kernel
// changes them.
func HostCPU(root string) string {
	text, _ := os.ReadFile(root + "/proc/cpuinfo")
	first, _, _ := strings.Cut(string(text), "\n\n")
	var parts []string
	for line := range strings.Lines(first) {
		key, value, _ := strings.Cut(line, ":")
		switch key, value = strings.TrimSpace(key), strings.Join(strings.Fields(value), " "); key {
		case "model name", "cpu":
			parts = slices.Insert(parts, 0, value)
		case "cpu family", "model", "CPU implementer", "CPU part":
			parts = append(parts, key+" "+value)
		}
	}
	return strings.ToValidUTF8(strings.Join(parts, ", "), "")
}

// notePassthrough records whether the VM sees the host's CPU. A later call overrides an earlier one.
func (c *vmCheck) notePassthrough(ctx context.Context, d *domxml.Domain) {
	var features []string
	if d.SeesHostCPU() { // after an error, the CPU models are compared
		features, _ = cached(c, "CPU features", d.Type, func() ([]string, error) { return c.libvirt.CPUFeatures(ctx, d.Type) })
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.passthrough = d.SeesHostCPU()
	if features != nil {
		c.report.Features = features
	}
}

// noteGuest records the hardware of a VM that is about to migrate.
func (c *vmCheck) noteGuest(live *domxml.Document) {
	d := &live.Domain
	g := Guest{Platform: Platform{d.Emulator, d.OS.Type.Arch, d.OS.Type.Machine, d.Type}}
	if namesCPU(d) {
		g.CPU = comparableCPU(live)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.guest = &g
}

// addGuest adds a VM to the entry with its hardware.
func (r *Report) addGuest(g Guest, service string) {
	i := slices.IndexFunc(r.Guests, func(o Guest) bool { return o.Platform == g.Platform && o.CPU == g.CPU })
	if i < 0 {
		i, r.Guests = len(r.Guests), append(r.Guests, g)
	}
	at, _ := slices.BinarySearch(r.Guests[i].Services, service)
	r.Guests[i].Services = slices.Insert(r.Guests[i].Services, at, service)
}

// guestFits warns if libvirt would refuse the running guest on this node.
func (c *vmCheck) guestFits(ctx context.Context) {
	c.subject = "processors"
	for _, g := range c.req.Guests {
		if _, listed := slices.BinarySearch(g.Services, c.svc.FullName()); !listed {
			continue
		}
		subject := "machine type " + cmp.Or(g.Platform.Machine, "default")
		_, err := c.capabilities(ctx, g.Platform)
		if err == nil && g.CPU != "" {
			subject, err = "CPU", cachedError(c, g.CPU, g.Platform, func() error { return c.libvirt.CompareCPU(ctx, g.Platform, g.CPU) })
		}
		if unmet, ok := errors.AsType[Unmet](err); ok {
			c.add(cluster.Need{Kind: needGuest}, cluster.Caution, "", causeGuestUnmet, subject, unmet)
		} else if err != nil {
			c.add(cluster.Need{Kind: needGuest}, cluster.Unknown, "", causeGuestUnchecked, subject, err)
		}
	}
}

// GuestWarnings returns the warnings about the hardware of a migration's target. `fit` is the target's report
// about the source's Guests.
func GuestWarnings(service string, fit Report) (warnings []string) {
	for _, p := range fit.Problems[service] {
		if p.Need.Kind == needGuest {
			warnings = append(warnings, p.Text)
		}
	}
	return warnings
}
