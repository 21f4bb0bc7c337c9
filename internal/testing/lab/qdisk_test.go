package lab

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
)

// diskCluster is a cluster with a quorum disk, in which host N normally runs vmN.
type diskCluster struct {
	story
	label string
}

const diskToken = 5 * time.Second

// newDiskCluster boots the hosts. The test fails if a VM ever runs on two of them.
func newDiskCluster(t *testing.T, hosts int) *diskCluster {
	t.Helper()
	c := &diskCluster{story: story{Lab: rack(t, hosts, programs(t)...)}}
	c.host1, c.host2 = c.Hosts[0], c.Hosts[1]
	var err error
	if c.label, err = c.AddQuorumDisk(t.Context()); err != nil {
		t.Fatal(err)
	}
	must(t, c.PowerOn(t.Context()))
	for _, h := range c.Hosts { // without an operating system, to save CPU time
		must(t, h.WriteFile(SharedDir+"/"+vmOf(h)+".xml", fmt.Sprintf(`<domain type="qemu"><name>%s</name><memory unit="MiB">16</memory>
			<uuid>00000000-0000-4000-8000-%012d</uuid><os><type arch="x86_64">hvm</type></os></domain>`, vmOf(h), h.number), 0o644))
	}
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() {
		for ; t.Context().Err() == nil; time.Sleep(500 * time.Millisecond) {
			for _, h := range c.Hosts {
				if suspected := c.runsTwice(vmOf(h)); suspected && c.runsTwice(vmOf(h)) { // one pass is not atomic
					t.Errorf("%s runs twice", vmOf(h))
					return
				}
			}
		}
	})
	return c
}

func vmOf(h *Host) string { return fmt.Sprint("vm", h.number) }

// runsTwice reports whether two hosts run the VM, unless one is the target of its failback.
func (c *diskCluster) runsTwice(vm string) bool {
	hosts := 0
	for _, h := range c.Hosts {
		found := h.Processes(QEMU(vm))
		if len(found) == 0 {
			continue
		}
		hosts++
		if strings.Contains(found[0].Command, "-incoming") && c.startedLast(h, vm) {
			return false
		}
	}
	return hosts > 1
}

func (c *diskCluster) startedLast(h *Host, vm string) bool {
	at, _ := h.Started(vm) // zero if unknown
	return !slices.ContainsFunc(c.Hosts, func(other *Host) bool {
		theirs, _ := other.Started(vm)
		return theirs.After(at)
	})
}

// conf returns the next cluster.conf. It has no fence delay, so only the disk decides a split.
func (c *diskCluster) conf(attributes, heuristics string) string {
	c.version++
	text := Article{Version: c.version, Services: true}.Text(c.Hosts)
	return strings.NewReplacer(` delay="5"`, "", `post_join_delay="6"`, `post_join_delay="20"`,
		`autostart="0"/>`, `path="`+SharedDir+`"><action name="stop" timeout="1"/></vm>`,
		`<totem token="2000"/>`, fmt.Sprintf(`<totem token="%d"/><quorumd label="%s" %s>%s</quorumd>`, diskToken.Milliseconds(), c.label, attributes, heuristics),
	).Replace(regexp.MustCompile(`(?s)<cman .*</cman>`).ReplaceAllString(text, ""))
}

func (c *diskCluster) form(t *testing.T, attributes, heuristics string) {
	t.Helper()
	text := c.conf(attributes, heuristics)
	for _, h := range c.Hosts {
		must(t, h.WriteFile(confFile, text, 0o640))
	}
	c.restore(t)
}

// restore starts whatever is off, and waits until all nodes vote and run their own VMs.
func (c *diskCluster) restore(t *testing.T) {
	t.Helper()
	must(t, c.PowerOn(t.Context()))
	for _, h := range c.Hosts {
		must(t, h.Ensure(t.Context(), "cmand"))
	}
	c.awaitDisk(t, "votes and sees all nodes", c.Hosts, func(d cluster.QuorumDevice) bool {
		return d.Voting && d.Problem == "" && d.Disk.Master != 0 && len(d.Disk.Visible) == len(c.Hosts)
	})
	for _, h := range c.Hosts {
		awaitService(t, 2*time.Minute, "vm:"+vmOf(h), "started "+h.ClusterName(), c.Hosts...)
	}
}

func quorumDevice(t *testing.T, h *Host) cluster.QuorumDevice {
	var st struct {
		Device cluster.QuorumDevice `json:"quorum_device"`
	}
	_ = json.Unmarshal([]byte(try(t, h, "clustat", "--json").Stdout), &st) // no answer: not running
	return st.Device
}

func (c *diskCluster) awaitDisk(t *testing.T, what string, hosts []*Host, holds func(cluster.QuorumDevice) bool) {
	t.Helper()
	for _, h := range hosts {
		eventually(t, 2*time.Minute, "qdiskd on "+h.Name+" "+what, func() string {
			if d := quorumDevice(t, h); !d.Running || !holds(d) {
				time.Sleep(200 * time.Millisecond)
				return fmt.Sprintf("%+v %+v", d, d.Disk)
			}
			return ""
		})
	}
}

// roles returns the master and the other hosts.
func (c *diskCluster) roles(t *testing.T) (master *Host, others []*Host) {
	t.Helper()
	i := -1
	c.awaitDisk(t, "knows the master", c.Hosts[:1], func(d cluster.QuorumDevice) bool {
		i = int(d.Disk.Master) - 1
		return i >= 0
	})
	return c.Hosts[i], slices.Delete(slices.Clone(c.Hosts), i, i+1)
}

// untouched returns a check that the hosts have kept their quorum and their VMs' processes.
func (c *diskCluster) untouched(t *testing.T, hosts ...*Host) func() {
	state := func() (s string) {
		for _, h := range hosts {
			s += fmt.Sprintf("%s lost quorum %d times and runs", h.Name, strings.Count(run(t, h, "clustat", "--history"), "dissolved"))
			for _, p := range h.Processes(QEMU(vmOf(h))) {
				s += fmt.Sprintf(" %d; ", p.pid)
			}
		}
		return s
	}
	before := state()
	return func() {
		t.Helper()
		if after := state(); after != before {
			t.Errorf("before: %s\nafter: %s", before, after)
		}
	}
}

// awaitTakeover waits until the victim's VM is started on one of the survivors.
func (c *diskCluster) awaitTakeover(t *testing.T, victim *Host, survivors ...*Host) {
	t.Helper()
	var names []string
	for _, h := range survivors {
		names = append(names, h.Name)
	}
	awaitMatch(t, survivors[0], `(?m)^ vm:`+vmOf(victim)+` +(`+strings.Join(names, "|")+`)\S* +started`, "clustat")
}

func awaitMatch(t *testing.T, h *Host, pattern string, argv ...string) {
	t.Helper()
	eventually(t, 2*time.Minute, fmt.Sprintf("%v on %s prints %s", argv, h.Name, pattern), func() string {
		if out := try(t, h, argv...); !regexp.MustCompile(pattern).MatchString(out.Stdout + out.Stderr) {
			time.Sleep(200 * time.Millisecond)
			return "output: " + out.Stdout + out.Stderr
		}
		return ""
	})
}

// TestQuorumDisk cuts the master's power. The survivor then depends on the disk, and must keep
// its VM through restarts of cmand and qdiskd.
func TestQuorumDisk(t *testing.T) {
	c := newDiskCluster(t, 2)
	shell(t, c.host1, "echo y | mkqdisk -c "+QuorumDisk+" -l "+c.label)
	awaitMatch(t, c.host2, "^mkqdisk v3.1.8\n\n"+QuorumDisk+":\n", "mkqdisk", "-f", c.label)
	c.form(t, `status_file="/run/qdisk.status" tko="40"`, `<heuristic program="true"/>`) // tko allows for a loaded machine
	master, others := c.roles(t)
	survivor := others[0]
	awaitMatch(t, survivor, QuorumDisk+` +0 Online, Quorum Disk\n`, "clustat")
	awaitMatch(t, survivor, `name="`+QuorumDisk+`" state="1" .* qdisk="1" nodeid="0x00000000"`, "clustat", "-x")
	awaitMatch(t, survivor, "Nodes: 2\nExpected votes: 3\nQuorum device votes: 1\nTotal votes: 3\n", "cman_tool", "status")
	awaitMatch(t, survivor, `Name\n   0   M      0   \S+ \S+  `+QuorumDisk, "cman_tool", "nodes")
	awaitMatch(t, survivor, `Visible Set: \{ 1 2 \}\nMaster Node ID: \d\nQuorate Set: \{ 1 2 \}`, "cat", "/run/qdisk.status")
	if out := try(t, survivor, "sh", "-c", "echo y | mkqdisk -l other -c "+QuorumDisk); out.Exit != 255 || !strings.Contains(out.Stderr, "is in use") {
		t.Fatalf("mkqdisk on the active disk: %+v", out)
	}

	defer c.untouched(t, survivor)()
	must(t, master.PowerOff())
	c.awaitTakeover(t, master, survivor)
	awaitMatch(t, survivor, "the quorum disk votes for "+survivor.ClusterName()+": node", "clustat", "--history")

	pid := run(t, survivor, "cmand", "qdiskd", "--pid")
	survivor.Signal(syscall.SIGKILL, Named("cmand"))
	must(t, survivor.Start(t.Context(), "cmand"))
	c.awaitDisk(t, "is adopted", others, func(d cluster.QuorumDevice) bool { return d.Voting })
	if now := run(t, survivor, "cmand", "qdiskd", "--pid"); now != pid {
		t.Errorf("the restart of cmand replaced qdiskd %s by %s", pid, now)
	}
	killed := time.Now().Unix()
	survivor.Signal(syscall.SIGKILL, Named("qdiskd"))
	c.awaitDisk(t, "is restarted", others, func(d cluster.QuorumDevice) bool { return d.Voting && d.Since >= killed })
	awaitService(t, 2*time.Minute, "vm:"+vmOf(survivor), "started "+survivor.ClusterName(), survivor)
}
