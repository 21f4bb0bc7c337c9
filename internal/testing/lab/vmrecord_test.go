package lab

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// vmDeadline is for events that take seconds on an idle machine.
const vmDeadline = 4 * time.Minute

// vmCluster is a two-node cluster whose VMs have their disks in the shared directory.
type vmCluster struct {
	*story
	vms string // the content of <rm>
}

func newVMCluster(t *testing.T) *vmCluster { return &vmCluster{story: newRig(t, 2).story} }

// conf returns the next version of cluster.conf. Status checks are rare, so that the tests
// depend on notifications.
func (c *vmCluster) conf() string {
	c.version++
	text := Article{Version: c.version}.Text(c.Hosts)
	text = strings.NewReplacer(` delay="5"`, "", `post_join_delay="6"`, `post_join_delay="120"`).Replace(text)
	return strings.Replace(text, "</cluster>", `<rm status_poll_interval="600">`+c.vms+"</rm></cluster>", 1)
}

func (c *vmCluster) form(t *testing.T) {
	text := c.conf()
	for _, h := range c.Hosts {
		must(t, h.WriteFile(confFile, text, 0o640))
		must(t, h.Enable(true))
		must(t, h.Start(t.Context(), "cmand"))
	}
	c.awaitMembers(t, vmDeadline, c.Hosts...)
}

// powerCycle cuts the power of all nodes and boots them again.
func (c *vmCluster) powerCycle(t *testing.T) {
	for _, h := range c.Hosts {
		must(t, h.PowerOff())
	}
	must(t, c.PowerOn(t.Context()))
	c.awaitMembers(t, vmDeadline, c.Hosts...)
}

// enable waits until the cluster has probed all nodes, and starts a VM on h.
func enable(t *testing.T, h *Host, vm string) {
	t.Helper()
	awaitService(t, vmDeadline, "vm:"+vm, "disabled", h)
	if out := try(t, h, "clusvcadm", "-e", "vm:"+vm); !strings.Contains(out.Stdout, "running on "+h.ClusterName()) {
		t.Fatalf("%s\n%s", out.Stdout, run(t, h, "clustat", "--history", "-s", "vm:"+vm))
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantOutput runs a shell script and checks that its output contains each of wants.
func wantOutput(t *testing.T, h *Host, script string, wants ...string) {
	t.Helper()
	out := try(t, h, "sh", "-c", script)
	for _, want := range wants {
		if !strings.Contains(out.Stdout+out.Stderr, want) {
			t.Errorf("%s# %s\n%s%swant %q", h.Name, script, out.Stdout, out.Stderr, want)
		}
	}
}

// awaitScript repeats a shell script until it succeeds.
func awaitScript(t *testing.T, h *Host, script string) {
	t.Helper()
	eventually(t, vmDeadline, h.Name+"# "+script, func() string {
		if err := try(t, h, "sh", "-ec", script).Err(); err != nil {
			return err.Error()
		}
		return ""
	})
}

// statefulGuest follows a guest that increments a number on its disk, in a UEFI variable and in
// its TPM at each boot and at each key press (guest-init.sh).
type statefulGuest struct {
	name   string
	number int
	seen   map[*Host]int // lines on each host's console
}

var stateLine = regexp.MustCompile(`state found (.*), wrote \d+\r?\n`)

// awaitWrite waits for the guest's next write on h, and checks what the guest found before it.
func (g *statefulGuest) awaitWrite(t *testing.T, h *Host, when string) {
	t.Helper()
	var found string
	eventually(t, vmDeadline, "the guest writes its state "+when, func() string {
		text, err := h.ConsoleText(g.name)
		must(t, err)
		lines := stateLine.FindAllStringSubmatch(text, -1)
		if len(lines) <= g.seen[h] {
			return fmt.Sprintf("console: %q", text[max(0, len(text)-500):])
		}
		found = lines[g.seen[h]][1]
		return ""
	})
	if want := fmt.Sprintf("disk=%[1]d uefi=%[1]d tpm=%[1]d", g.number); found != want {
		t.Fatalf("%s, the guest on %s found %s; want %s", when, h.Name, found, want)
	}
	t.Logf("%s: %s", when, found)
	g.number++
	g.seen[h]++
}

func (g *statefulGuest) write(t *testing.T, h *Host, when string) {
	t.Helper()
	run(t, h, "virsh", "send-key", g.name, "KEY_A")
	g.awaitWrite(t, h, when)
}

// installStatefulGuest creates the VM "win" on h and waits for its first boot.
func installStatefulGuest(t *testing.T, h *Host) *statefulGuest {
	t.Helper()
	run(t, h, "qemu-img", "create", "-f", "qcow2", SharedDir+"/win.qcow2", "4M")
	run(t, h, "virt-install", "--name", "win", "--memory", "192", "--osinfo", "linux2020", "--virt-type", "qemu", "--machine", "pc", "--cpu", "qemu64", "--vcpus", "1",
		"--import", "--disk", SharedDir+"/win.qcow2", "--network", "none", "--graphics", "none", "--channel", "none", "--rng", "none", "--controller", "usb,model=none",
		"--tpm", "emulator,model=tpm-tis,backend.version=2.0", "--xml", "xpath.create=./devices/tpm/backend/active_pcr_banks/sha256",
		"--serial", "file,path="+consoleFile("win"), "--xml", "./devices/serial/source/@append=on",
		"--boot", "uefi,kernel="+guestDir+"/vmlinuz,initrd="+guestDir+`/initrd,kernel_args="console=ttyS0 quiet no_timer_check mitigations=off cryptomgr.notests"`,
		"--noautoconsole")
	guest := &statefulGuest{name: "win", seen: map[*Host]int{}}
	guest.awaitWrite(t, h, "after virt-install")
	return guest
}

func TestSameVM(t *testing.T) {
	c := newVMCluster(t)
	host1, host2 := c.host1, c.host2
	c.vms = `<vm name="win" autostart="0" migrate_options="--unsafe"/>` // libvirt takes the shared directory for a local one
	c.form(t)
	guest := installStatefulGuest(t, host1)
	enable(t, host1, "win")
	wantMetadata := func(h *Host) {
		t.Helper()
		wantOutput(t, h, "virsh snapshot-current win --name; virsh checkpoint-list win; virsh domblklist win", "backup", "monday", "win.overlay")
	}

	// A crash breaks the bitmap. The name is free again only if both the checkpoint and its bitmap were deleted.
	renewCheckpoint := func(h *Host) {
		t.Helper()
		shell(t, h, "clusvcadm --sync vm:win && virsh checkpoint-create-as win monday")
	}

	shell(t, host1, "virsh snapshot-create-as win backup --disk-only --atomic --diskspec vda,file="+SharedDir+"/win.overlay && virsh checkpoint-create-as win monday")
	guest.write(t, host1, "after a snapshot")

	run(t, host1, "clusvcadm", "-M", "vm:win", "-m", host2.ClusterName())
	guest.write(t, host2, "after a live migration")
	wantMetadata(host2)

	run(t, host2, "clusvcadm", "-r", "vm:win", "-m", host1.ClusterName())
	guest.awaitWrite(t, host1, "after a relocation")
	wantMetadata(host1)
	awaitScript(t, host2, `test -z "$(virsh list --all --name; find /var/lib/libvirt/swtpm /var/lib/libvirt/qemu/nvram -type f)"`)

	wantOutput(t, host2, "clusvcadm --sync vm:win", "Synchronizing vm:win...Success")
	must(t, host1.PowerOff())
	guest.awaitWrite(t, host2, "after a power failure")
	awaitService(t, vmDeadline, "vm:win", "started "+host2.ClusterName(), host2)
	renewCheckpoint(host2)
	wantMetadata(host2)

	owner := host2
	if prereq.InLongTier() {
		must(t, host1.PowerOn(t.Context()))
		c.awaitMembers(t, vmDeadline, c.Hosts...)
		guest.write(t, host2, "after the other node has rejoined")
		c.powerCycle(t) // without --sync: host2 hands the state over from its own disk
		enable(t, host1, "win")
		guest.awaitWrite(t, host1, "after a restart of all nodes")
		renewCheckpoint(host1)
		wantMetadata(host1)
		owner = host1
	}

	if exposed := run(t, owner, "find", "/var/lib/cmand/records", "-ignore_readdir_race", "-perm", "/077"); exposed != "" {
		t.Errorf("other users have access to:\n%s", exposed)
	}
	run(t, owner, "virsh", "checkpoint-delete", "win", "monday") // fails if the bitmap is unknown to libvirt
}
