package corosync

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// stopAndReboot stops corosync and empties what a reboot would.
func (c *client) stopAndReboot() {
	c.t.Helper()
	c.order(order{Close: true, Stop: true})
	c.done("Stop")
	c.kill()
	c.h.run("rm", "-r", "/run/cluster")
}

func TestRingIDGrowsAcrossReboots(t *testing.T) {
	prereq.Long(t)
	t.Parallel()
	h := newNetwork(t, 1).hosts[0]
	c := h.start(settings(2))
	before := c.view(1).Ring
	saved := func() bool {
		return h.command("cmp", "/run/cluster/corosync/ringid_1", "/var/lib/corosync/ringid_1").Run() == nil
	}
	if !waitFor(saved) {
		t.Fatal("the ring ID is not copied to the disk")
	}
	c.stopAndReboot()
	if after := h.start(settings(2)).view(1).Ring; after.Seq <= before.Seq {
		t.Errorf("ring %v after the reboot does not follow %v", after, before)
	}
}

// The disk of node1 fails under a running corosync, and that of node2 before its start.
func TestReadOnlyDisk(t *testing.T) {
	prereq.Long(t)
	t.Parallel()
	net, s := newNetwork(t, 2), settings(2)
	c1 := net.hosts[0].start(s)
	c1.view(1)
	for _, h := range net.hosts {
		for _, dir := range []string{"/var/lib", filepath.Dir(h.log), h.state} {
			h.run("mount", "-o", "bind,ro", dir, dir)
		}
	}
	c2 := net.hosts[1].start(s)
	c1.view(1, 2)
	c2.view(1, 2)
	if log := c2.h.run("cat", "/run/cluster/corosync.log"); !strings.Contains(log, "new membership") {
		t.Errorf("node2's log in memory:\n%s", log)
	}
	s.Token = 2 * time.Second
	for _, c := range []*client{c1, c2} {
		c.kill()
		c = c.h.start(s) // takes corosync over, and reloads it
		if got := c.h.run("corosync-cmapctl", "-g", "runtime.config.totem.token"); !strings.Contains(got, "= 2000") {
			t.Errorf("%s after a reload: %s", c.h.name, got)
		}
		if v := c.view(1, 2); !v.Quorate {
			t.Errorf("%s: %+v; want quorum", c.h.name, v)
		}
	}
}

func TestPriorityOnFewCPUs(t *testing.T) {
	prereq.Long(t)
	if RealTime() {
		t.Skip("this machine has enough CPUs for a real-time corosync")
	}
	t.Parallel()
	h := newNetwork(t, 1).hosts[0]
	h.start(settings(2)).view(1)
	threads := h.run("ps", "-C", "corosync", "-L", "-o", "cls=,ni=")
	for line := range strings.Lines(threads) {
		if got := strings.Join(strings.Fields(line), " "); got != "TS -20" {
			t.Errorf("a thread has class and nice value %q; want TS -20", got)
		}
	}
}
