package lab

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	// rebootTime is the time from the halt of a host until its cluster software starts.
	rebootTime = 5 * time.Second
	haltedFile = "/run/halted"
	// rebootScript stands in for systemd: it returns at once, stops the cluster software in order, and halts.
	rebootScript = "#!/bin/sh\nsetsid sh -c '%s; touch " + haltedFile + "' </dev/null >>/var/log/reboot.log 2>&1 &\n"
	// stopDaemon ends the oldest process of a name, and waits for its exit.
	stopDaemon = `p=$(pgrep -o -x %s); kill $p; while kill -0 $p 2>/dev/null; do sleep 0.02; done`
)

// period is a span of time.
type period struct{ from, to time.Time }

// covered returns the time during which at least one of the periods lasts.
func covered(periods []period) (total time.Duration) {
	slices.SortFunc(periods, func(a, b period) int { return a.from.Compare(b.from) })
	var end time.Time
	for _, s := range periods {
		if s.from.After(end) {
			end = s.from
		}
		if s.to.After(end) {
			total, end = total+s.to.Sub(end), s.to
		}
	}
	return total
}

// rollingReboot is a lab of three hosts that share the VMs evenly.
type rollingReboot struct {
	*fullHost
	booting time.Duration // the sum of all boot times
}

// BenchmarkRollingReboot reboots three hosts in turn, and moves each host's VMs away and back. Pacemaker has no
// such command, so a script puts each node in standby. Each run builds both clusters anew.
func BenchmarkRollingReboot(b *testing.B) {
	var peer time.Duration
	b.Run("pacemaker", func(b *testing.B) {
		r := &rollingReboot{fullHost: newFullHost(b)}
		peer = r.pacemaker(b)
		r.results.report(b)
	})
	b.Run("fangnetz", func(b *testing.B) {
		r := &rollingReboot{fullHost: newFullHost(b)}
		if ours := r.fangnetz(b); peer > 0 {
			r.results.add("6-of-pacemaker", ours.Seconds()/peer.Seconds())
		}
		r.results.report(b)
	})
}

func (r *rollingReboot) home(vm int) *Host { return r.Hosts[vm%len(r.Hosts)] }

func (r *rollingReboot) fangnetz(b *testing.B) time.Duration {
	for i, name := range r.vms {
		run(b, r.home(i), "virsh", "define", "/root/"+name+".xml")
	}
	startRecommended(b, r.Lab, nil, r.vms...)
	for i, name := range r.vms {
		run(b, r.home(i), "clusvcadm", "-e", "vm:"+name, "-m", r.home(i).ClusterName())
	}
	return r.measure(b, fmt.Sprintf(stopDaemon, "cmand"), func() {
		run(b, r.Hosts[0], "clusvcadm", "--reboot", "all", "--no-wait")
		var last *Host
		for range r.Hosts {
			last = r.bootHalted(b)
			must(b, last.Start(b.Context(), "cmand"))
		}
		r.awaitShare(b, last)
	})
}

func (r *rollingReboot) pacemaker(b *testing.B) time.Duration {
	r.startPacemaker(b, r.home)
	return r.measure(b, fmt.Sprintf(stopDaemon+"; "+stopDaemon, "pacemakerd", "corosync"), func() {
		for i, h := range r.Hosts {
			other := r.Hosts[(i+1)%len(r.Hosts)]
			standby := "crm_attribute --node " + h.Name + " --name standby --update "
			run(b, other, "sh", "-ec", standby+"on")
			// crm_resource --wait looks only every two seconds, which would count against Pacemaker.
			r.awaitVMs(b, h, 0)
			run(b, h, "reboot")
			r.bootHalted(b)
			run(b, h, "sh", "-ec", "corosync; setsid pacemakerd </dev/null >>/var/log/pacemakerd.log 2>&1 &")
			run(b, other, "sh", "-ec", standby+"off")
			r.awaitShare(b, h)
		}
	})
}

// measure times a rolling reboot, and returns its duration without the boots. `stop` is the shell command that
// ends the cluster software on a host.
func (r *rollingReboot) measure(b *testing.B, stop string, reboot func()) time.Duration {
	for _, h := range r.Hosts {
		must(b, h.WriteFile("/usr/local/sbin/reboot", fmt.Sprintf(rebootScript, stop), 0o755))
		r.awaitShare(b, h)
	}
	time.Sleep(5 * time.Second) // until the firmware of all VMs has halted
	began := time.Now()
	reboot()
	total := time.Since(began)
	if events := r.PowerEvents(began); slices.ContainsFunc(events, func(e PowerEvent) bool { return strings.HasPrefix(e.Asked, "set") }) {
		b.Fatalf("a host was fenced: %+v", events)
	}
	migrating, net := covered(r.migrations(b, began)), total-r.booting
	r.results.add("1-total-s", total.Seconds())
	r.results.add("2-boots-s", r.booting.Seconds())
	r.results.add("3-without-boots-s", net.Seconds())
	r.results.add("4-migrating-s", migrating.Seconds())
	r.results.add("5-rest-per-node-s", (net-migrating).Seconds()/float64(len(r.Hosts)))
	return net
}

// bootHalted waits until a host has halted, and boots it without its cluster software.
func (r *rollingReboot) bootHalted(b *testing.B) *Host {
	var h *Host
	pollOften(b, "a host halts", func() bool {
		at := slices.IndexFunc(r.Hosts, func(h *Host) bool { _, err := h.ReadFile(haltedFile); return err == nil })
		h = r.Hosts[max(0, at)]
		return at >= 0
	})
	halted := time.Now()
	if vms := activeVMs(h); vms > 0 {
		b.Fatalf("%s has halted with %d VMs", h.Name, vms)
	}
	must(b, h.PowerOff())
	must(b, h.PowerOn(b.Context()))
	time.Sleep(rebootTime - time.Since(halted))
	r.booting += time.Since(halted)
	return h
}

// awaitVMs waits until libvirt's state directory on a host lists n VMs.
func (r *rollingReboot) awaitVMs(b *testing.B, h *Host, n int) {
	pollOften(b, fmt.Sprintf("%s has %d VMs", h.Name, n), func() bool { return activeVMs(h) == n })
}

// awaitShare waits until the VMs of a host have returned, and their migrations have ended.
func (r *rollingReboot) awaitShare(b *testing.B, returned *Host) {
	share := len(r.vms) / len(r.Hosts)
	pollOften(b, "the VMs are back on "+returned.Name, func() bool {
		return !slices.ContainsFunc(r.Hosts, func(h *Host) bool { return activeVMs(h) != share })
	})
}

func activeVMs(h *Host) int {
	files, _ := filepath.Glob(h.Path("/run/libvirt/qemu/idle*.pid")) // the pattern is valid
	return len(files)
}

// pollOften waits for a cheap condition, at intervals that do not distort the measurement.
func pollOften(b *testing.B, what string, holds func() bool) {
	for deadline := time.Now().Add(2 * time.Minute); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			b.Fatalf("timed out waiting until %s", what)
		}
	}
}

// migrations returns the periods from the start of each target's QEMU until the end of the source's. It fails
// unless every VM has migrated away and back, and none has restarted.
func (r *rollingReboot) migrations(b *testing.B, since time.Time) (periods []period) {
	for _, name := range r.vms {
		logged := func(what string) (all []time.Time) {
			for _, h := range r.Hosts {
				times, err := h.logged(name, what)
				must(b, err)
				all = append(all, slices.DeleteFunc(times, since.After)...)
			}
			slices.SortFunc(all, time.Time.Compare)
			return all
		}
		var starts, ends []time.Time
		pollOften(b, name+" has started only by migration, at least twice", func() bool {
			starts, ends = logged("starting up libvirt"), logged("shutting down, reason=migrated")
			return len(starts) == len(ends) && len(ends) >= 2
		})
		for i := range starts {
			periods = append(periods, period{starts[i], ends[i]})
		}
	}
	return periods
}
