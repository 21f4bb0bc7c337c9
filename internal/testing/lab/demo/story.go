package main

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"fangnetz/internal/model/timing"
	"fangnetz/internal/testing/lab"
)

const confFile = "/etc/cluster/cluster.conf"

type story struct {
	terminal
	lab          *lab.Lab
	host1, host2 *lab.Host
}

var guests = []lab.Guest{{Name: "vm1", Memory: 384, Ballast: 192, Unit: 1}, {Name: "vm2", Unit: 2}}

// run goes from the first boot to a host's death and return.
func (s *story) run() {
	for _, part := range []func(){s.boot, s.setUp, s.startVMs, s.migrate, s.pullCable, s.die} {
		if s.err == nil {
			part()
		}
	}
}

// check keeps the first error of the lab itself.
func (s *story) check(err error) {
	if s.err == nil {
		s.err = err
	}
}

func (s *story) boot() {
	s.narrate("Power on two hosts, each with a BMC and a watchdog device")
	for _, h := range s.lab.Hosts {
		h.AddWatchdog(timing.DeviceTimeout)
		s.check(h.AddSystemctl())
	}
	began := time.Now()
	s.check(s.lab.PowerOn(s.ctx))
	s.took("both hosts booted in %s", round(time.Since(began)))
}

func (s *story) setUp() {
	s.narrate("Set up the cluster; its witness becomes a file on the shared storage")
	s.check(s.host1.WriteFile("/root/bmc-password", lab.PowerPassword+"\n", 0o600))
	command := []string{"ccs", "--setup", "examplecluster", "--bmc-user", lab.PowerUser, "--password-file", "/root/bmc-password"}
	for _, h := range s.lab.Hosts {
		command = append(command, h.ClusterName()+"="+h.PowerAddress())
	}
	_, took := s.do(s.host1, command...)
	s.took("the set-up took %s", round(took))
}

// startVMs defines both on host1, and adds each in another way.
func (s *story) startVMs() {
	s.narrate("Define two VMs in libvirt, on host1 only")
	for _, g := range guests {
		s.check(s.host1.WriteFile("/root/"+g.Name+".xml", g.XML(), 0o644))
		s.do(s.host1, "virsh", "-q", "define", "/root/"+g.Name+".xml")
	}

	s.narrate("Add vm1 as in RHCS: edit cluster.conf, increase config_version, activate the file and enable the VM")
	const edit = `s|<rm \(.*\)/>|<rm \1><vm name="vm1" autostart="0"/></rm>|; s|config_version="1"|config_version="2"|`
	s.doAs(s.host1, "sed -i '"+edit+"' "+confFile, "sed", "-i", edit, confFile)
	s.do(s.host1, "ccs_tool", "update", confFile)
	s.do(s.host1, "clusvcadm", "-e", "vm:vm1", "-m", s.host1.ClusterName())

	s.narrate("Add vm2 with one command; the cluster starts it on the idle host")
	s.do(s.host1, "ccs", "--addvm", "vm2", "--activate")
	s.awaitStarted("vm2", s.host2)
	s.awaitCounter(s.host1, "vm1")
	s.awaitCounter(s.host2, "vm2")
	s.clustat(s.host1)
}

// awaitStarted waits until host1 shows a VM as started on a host.
func (s *story) awaitStarted(guest string, on *lab.Host) {
	s.await(guest+" is started on "+on.Name, 90*time.Second, func() bool {
		return s.prints(s.host1, []string{"clustat", "-s", "vm:" + guest}, on.ClusterName(), "started")
	})
}

// awaitHealth waits until no host has an alarm, and returns how long that took.
func (s *story) awaitHealth() time.Duration {
	return s.await("clustat --check succeeds on both hosts", 2*time.Minute, func() bool {
		return s.prints(s.host1, []string{"clustat", "--check"}) && s.prints(s.host2, []string{"clustat", "--check"})
	})
}

// awaitCounter waits until the guest counts on from where it is on that host.
func (s *story) awaitCounter(h *lab.Host, guest string) time.Duration {
	before, err := h.Console(guest)
	s.check(err)
	return s.await(guest+" writes to its console on "+h.Name, 90*time.Second, func() bool {
		now, err := h.Console(guest)
		s.check(err)
		return len(now) > len(before)
	})
}

// migrate moves vm1 to host2 through cmand's SSH connection.
func (s *story) migrate() {
	s.narrate("Live-migrate vm1 to host2")
	w := s.lab.Watch("vm1")
	_, took := s.do(s.host1, "clusvcadm", "--migrate", "vm:vm1", "-m", s.host2.ClusterName())
	s.awaitCounter(s.host2, "vm1")
	seen, err := w.Stop()
	s.check(err)
	mib := s.moved(s.host1)
	if s.err != nil {
		return
	}
	s.took("%s in total, guest downtime at most %s, %.0f MiB at %.0f MiB/s", round(took), round(longestPause(seen)), mib, mib/took.Seconds())
	s.do(s.host2, "clustat", "-s", "vm:vm1")
}

func longestPause(seen []lab.Seen) (pause time.Duration) {
	for i := range len(seen) - 1 {
		pause = max(pause, seen[i+1].At.Sub(seen[i].At))
	}
	return pause
}

var cmandCount = regexp.MustCompile(`msg=migrated service=vm:vm1 .*memory="(\d+) MiB"`)

// moved returns how many MiB of memory the migration of vm1 has carried, by the log of its source.
func (s *story) moved(from *lab.Host) float64 {
	log, err := from.ReadFile("/var/log/cmand.log")
	s.check(err)
	found := cmandCount.FindStringSubmatch(log)
	if found == nil {
		s.check(fmt.Errorf("cmand on %s has not logged how much memory was transferred", from.Name))
		return 0
	}
	n, err := strconv.ParseFloat(found[1], 64)
	s.check(err)
	return n
}

// pullCable takes host2 off the cluster network. Its guests must keep running there.
func (s *story) pullCable() {
	const out = 10 * time.Second
	s.narrate("Pull the cluster cable of host2 for %s, while it runs both VMs", out)
	var watches []*lab.Watch
	for _, g := range guests {
		w := s.lab.Watch(g.Name)
		watches = append(watches, w)
		s.await(g.Name+" writes to its console", time.Minute, func() bool { return w.Last().Host != "" })
	}
	pulled := time.Now()
	s.check(s.host2.Cut(s.ctx, lab.Cluster))
	s.await("host1 has lost host2", time.Minute, func() bool { return s.prints(s.host1, []string{"clustat"}, "Offline") })
	s.await("the time has passed", 2*out, func() bool { return time.Since(pulled) > out-time.Second })
	s.clustat(s.host1)
	s.await("the time has passed", 2*out, func() bool { return time.Since(pulled) > out })
	s.narrate("Plug the cable in again")
	s.check(s.host2.Mend(s.ctx, lab.Cluster))
	took := s.awaitHealth()
	whole := time.Now()
	s.clustat(s.host1)
	var pause time.Duration
	for i, w := range watches {
		s.await(guests[i].Name+" still writes to its console", time.Minute, func() bool { return w.Last().At.After(whole) })
		seen, err := w.Stop()
		s.check(err)
		if slices.ContainsFunc(seen, func(t lab.Seen) bool { return t.Boot != seen[0].Boot || t.Host != s.host2.Name }) {
			s.check(fmt.Errorf("%s did not keep running on host2", guests[i].Name))
		}
		pause = max(pause, longestPause(seen))
	}
	s.took("host2 was back after %s; neither guest restarted or moved, and none was silent for more than %s", round(took), round(pause))
}

// die switches host2 off under both VMs.
func (s *story) die() {
	s.narrate("Switch host2 off while it runs both VMs; its BMC keeps its power and says so, unlike after a pulled cord")
	cut := time.Now()
	s.check(s.host2.PowerOff())
	started := s.await("both VMs are started on host1", 90*time.Second, func() bool {
		return s.startedSince(cut, "vm1") && s.startedSince(cut, "vm2")
	})
	s.awaitStarted("vm1", s.host1)
	s.awaitStarted("vm2", s.host1)
	s.clustat(s.host1)
	if asked, off, found := s.fenced(cut); found && s.err == nil {
		s.took("fencing began after %s, power-off was confirmed after %s, both VMs restarted after %s",
			round(asked), round(off), round(started))
	}
	s.awaitCounter(s.host1, "vm1")

	s.narrate("The fence agent powers host2 on again, and it rejoins")
	s.awaitCounter(s.host1, "vm2")
	s.awaitHealth()
	s.clustat(s.host1)
	s.took("the cluster fully recovered %s after host2 went off", round(time.Since(cut)))
}

// startedSince reports whether host1 started the guest after that time.
func (s *story) startedSince(since time.Time, guest string) bool {
	at, err := s.host1.Started(guest)
	s.check(err)
	return at.After(since)
}

// fenced says when, after cut, the fence agent first asked host2's power switch
// and when it first heard that the host is off.
func (s *story) fenced(cut time.Time) (asked, off time.Duration, found bool) {
	for _, e := range s.lab.PowerEvents(cut) {
		if e.Host != "host2" {
			continue
		}
		if asked == 0 {
			asked = e.At.Sub(cut)
		}
		if e.Answer == "power:0" {
			return asked, e.At.Sub(cut), true
		}
	}
	return asked, 0, false
}

func round(d time.Duration) time.Duration { return d.Round(10 * time.Millisecond) }
