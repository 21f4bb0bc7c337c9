package lab

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

// step runs a fault on the healthy cluster, and restores the cluster.
func (c *diskCluster) step(t *testing.T, name string, fault func(t *testing.T, master *Host, others []*Host)) {
	if !t.Run(name, func(t *testing.T) {
		master, others := c.roles(t)
		fault(t, master, others)
		c.restore(t)
	}) {
		t.FailNow()
	}
}

// reconfigure changes <quorumd> on the running cluster.
func (c *diskCluster) reconfigure(t *testing.T, attributes, heuristics string) {
	defer c.untouched(t, c.Hosts...)()
	began := time.Now().Unix()
	must(t, c.host1.WriteFile("/tmp/new.conf", c.conf(attributes, heuristics), 0o600))
	run(t, c.host1, "ccs_tool", "update", "/tmp/new.conf")
	c.awaitDisk(t, "has the new settings", c.Hosts, func(d cluster.QuorumDevice) bool { return d.Since >= began })
	c.restore(t)
}

// loseDisk shrinks the host's own loop device, so that its I/O fails.
func loseDisk(t *testing.T, h *Host) (repair func()) {
	limit := func(size uint64) {
		f, err := os.OpenFile(h.volumes[0].device, os.O_RDWR, 0)
		must(t, err)
		defer f.Close()
		info, err := unix.IoctlLoopGetStatus64(int(f.Fd()))
		must(t, err)
		info.Sizelimit = size
		must(t, unix.IoctlLoopSetStatus64(int(f.Fd()), info))
	}
	limit(512)
	return func() { limit(0) }
}

// hangDisk blocks the next write of the host's qdiskd. The repair lets the stale write through.
func hangDisk(t *testing.T, h *Host) (repair func()) {
	pid := strings.TrimSpace(run(t, h, "cmand", "qdiskd", "--pid"))
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		_, _ = h.Run(ctx, "strace", "-fp", pid, "-o", "/dev/null", "-e", "trace=pwrite64", "-e", "inject=pwrite64:delay_enter=1000s")
	})
	return func() { cancel(); wg.Wait() }
}

func notVoting(d cluster.QuorumDevice) bool { return !d.Voting }

// partition cuts one host off. Fencing fails until the loser has lost quorum by itself.
func (c *diskCluster) partition(t *testing.T, cut, loser *Host, winners ...*Host) {
	t.Helper()
	defer c.untouched(t, winners...)()
	gains := func() string {
		return run(t, loser, "grep", "-c", "within the primary component", "/var/log/cluster/corosync.log")
	}
	before := gains()
	loser.SetSwitch(Switch{Mute: true})
	must(t, cut.Cut(t.Context(), Cluster))
	awaitMatch(t, loser, "Member Status: Inquorate", "clustat")
	if gains() != before {
		t.Errorf("%s regained quorum in its partition", loser.Name)
	}
	loser.SetSwitch(Switch{})
	c.awaitTakeover(t, loser, winners...)
	t.Logf("%+v", quorumDevice(t, winners[0]).Decision)
	must(t, cut.Mend(t.Context(), Cluster))
}

func TestDiskMatrixNodes(t *testing.T) {
	prereq.Long(t)
	c := newDiskCluster(t, 2)
	c.form(t, `master_wins="1"`, "")
	c.step(t, "the other node dies", func(t *testing.T, master *Host, others []*Host) {
		defer c.untouched(t, master)()
		must(t, others[0].PowerOff())
		c.awaitTakeover(t, others[0], master)
	})
	c.step(t, "the master is frozen", func(t *testing.T, master *Host, others []*Host) {
		defer c.untouched(t, others...)()
		stack := func(p Process) bool { return p.Name == "qdiskd" || p.Name == "corosync" || p.Name == "cmand" }
		master.SetSwitch(Switch{Mute: true})
		master.Signal(syscall.SIGSTOP, stack)
		c.awaitDisk(t, "is the master", others, func(d cluster.QuorumDevice) bool { return d.Disk.State == "Master" })
		awaitMatch(t, others[0], "Nodes: 1\n", "cman_tool", "status")
		must(t, master.Cut(t.Context(), Cluster))
		master.Signal(syscall.SIGCONT, stack)
		c.partition(t, master, master, others...)
	})
	c.step(t, "the master wins a split", func(t *testing.T, master *Host, others []*Host) {
		c.partition(t, master, others[0], master)
	})
	c.step(t, "only qdiskd is frozen", func(t *testing.T, master *Host, others []*Host) {
		master.Signal(syscall.SIGSTOP, Named("qdiskd"))
		c.partition(t, master, master, others...)
	})
	c.step(t, "the master leaves", func(t *testing.T, master *Host, others []*Host) {
		defer c.untouched(t, others...)()
		defer c.notFenced(t, time.Now())
		master.Signal(syscall.SIGTERM, Named("cmand"))
		awaitMatch(t, master, "^0\n", "pgrep", "-cx", "qdiskd|cmand")
		c.awaitTakeover(t, master, others...)
		f, err := os.OpenFile(master.volumes[0].file, os.O_WRONLY, 0)
		must(t, err)
		defer f.Close()
		_, err = f.WriteAt([]byte("garbage"), int64(master.number)*4096+40)
		must(t, err)
		awaitMatch(t, others[0], "is corrupt and counts as a missed heartbeat", "cat", "/var/log/cluster/qdiskd.log")
	})
}

func TestDiskMatrixStorage(t *testing.T) {
	prereq.Long(t)
	c := newDiskCluster(t, 2)
	c.form(t, "", "")
	for name, fail := range map[string]func(*testing.T, *Host) func(){"lost": loseDisk, "hung": hangDisk} {
		c.step(t, name+" on both sides stops nothing", func(t *testing.T, _ *Host, _ []*Host) {
			defer c.untouched(t, c.Hosts...)()
			defer fail(t, c.host1)()
			defer fail(t, c.host2)()
			c.awaitDisk(t, "stops voting", c.Hosts, notVoting)
			awaitMatch(t, c.host1, "Offline, Quorum Disk", "clustat")
			awaitMatch(t, c.host1, "does not vote", "cmand", "doctor")
		})
		c.step(t, name+" on the master during a split", func(t *testing.T, master *Host, others []*Host) {
			defer fail(t, master)()
			c.partition(t, master, master, others...)
		})
		c.step(t, name+" on both sides during a split", func(t *testing.T, master *Host, _ []*Host) {
			defer c.notFenced(t, time.Now())
			defer fail(t, c.host1)()
			defer fail(t, c.host2)()
			must(t, master.Cut(t.Context(), Cluster))
			for _, h := range c.Hosts {
				awaitMatch(t, h, "Member Status: Inquorate", "clustat")
			}
			must(t, master.Mend(t.Context(), Cluster))
			awaitMatch(t, master, "Member Status: Quorate", "clustat")
		})
	}
	for _, policy := range []string{"io_timeout", "allow_kill"} {
		c.step(t, policy+" removes the node", func(t *testing.T, master *Host, others []*Host) {
			c.reconfigure(t, policy+`="1"`, "")
			defer c.untouched(t, others...)()
			defer loseDisk(t, master)()
			c.awaitTakeover(t, master, others...)
		})
	}
}

// The master loses the router and the cluster link together, so the heuristic must overrule it.
func TestDiskMatrixHeuristic(t *testing.T) {
	prereq.Long(t)
	const router = `<heuristic program="ping -c1 -w1 192.168.10.10"/>` // the lab's storage server
	c := newDiskCluster(t, 2)
	c.form(t, `reboot="0"`, router)
	for i := range 10 {
		c.step(t, fmt.Sprint("split ", i+1), func(t *testing.T, master *Host, others []*Host) {
			must(t, master.Cut(t.Context(), Public))
			c.partition(t, master, master, others...)
			must(t, master.Mend(t.Context(), Public))
		})
	}
	c.step(t, "a low score resets the node", func(t *testing.T, master *Host, others []*Host) {
		c.reconfigure(t, "", router)
		defer c.untouched(t, others...)()
		must(t, master.Cut(t.Context(), Public))
		c.awaitTakeover(t, master, others...)
		must(t, master.Mend(t.Context(), Public))
	})
}

func TestDiskMatrixLastManStanding(t *testing.T) {
	prereq.Long(t)
	c := newDiskCluster(t, 3)
	c.form(t, "", "")
	c.step(t, "two nodes win against the master", func(t *testing.T, master *Host, others []*Host) {
		c.partition(t, master, master, others...)
	})
	c.step(t, "one node is left", func(t *testing.T, master *Host, others []*Host) {
		defer c.untouched(t, others[1])()
		must(t, master.PowerOff())
		c.awaitTakeover(t, master, others...)
		must(t, others[0].PowerOff())
		c.awaitTakeover(t, others[0], others[1])
		c.awaitTakeover(t, master, others[1])
	})
}
