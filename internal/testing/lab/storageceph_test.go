package lab

import (
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// cephConf describes one monitor and one OSD in memory. Its arguments are the address and a directory.
const cephConf = `[global]
fsid = 6b1f3c0e-52a4-4d0b-9a57-3f1d2c7e8a90
mon host = %[1]s
public addr = %[1]s
keyring = %[2]s/keyring
run dir = %[2]s
admin socket =
log file =
mon data = %[2]s/mon
mon cluster log file = /dev/null
mon data avail crit = 1
osd data = %[2]s/osd
osd objectstore = memstore
osd pool default size = 1
osd pool default pg num = 4
osd crush chooseleaf type = 0
`

const cephSetup = `ceph-authtool -C keyring -g -n mon. --cap mon 'allow *'
ceph-authtool keyring -g -n client.admin --cap mon 'allow *' --cap osd 'allow *' --cap mgr 'allow *'
ceph-authtool keyring -g -n osd.0 --cap mon 'allow profile osd' --cap osd 'allow *'
mkdir mon osd
ceph-mon -i a --mkfs`

// cephServer is a Ceph cluster at the lab's storage address.
type cephServer struct{ dir, logs string }

// command runs a script as Ceph's administrator.
func (c cephServer) command(script string) *exec.Cmd {
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir, cmd.Env = c.dir, append(os.Environ(), "CEPH_CONF="+c.dir+"/ceph.conf", "CEPH_ARGS=--client_mount_timeout=30 --rados_osd_op_timeout=60")
	return cmd
}

func (c cephServer) sh(t *testing.T, script string) []byte {
	t.Helper()
	var stderr strings.Builder
	cmd := c.command(script)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, &stderr)
	}
	return out
}

func (c cephServer) daemon(t *testing.T, name, id string) {
	cmd := c.command(fmt.Sprintf("exec %s -d -i %s >%s/%[1]s.log 2>&1", name, id, c.logs))
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
}

func startCeph(t *testing.T, l *Lab) cephServer {
	c := cephServer{t.TempDir(), l.Logs}
	must(t, os.WriteFile(c.dir+"/ceph.conf", fmt.Appendf(nil, cephConf, storageAddress, c.dir), 0o600))
	c.sh(t, cephSetup)
	c.daemon(t, "ceph-mon", "a")
	c.sh(t, "ceph osd create; ceph-osd -i 0 --mkfs")
	c.daemon(t, "ceph-osd", "0")
	return c
}

// awaitWrite returns the first sector that Ceph has stored for the guest and that satisfies want.
func (c cephServer) awaitWrite(t *testing.T, what string, want func(writerSector) bool) (s writerSector) {
	t.Helper()
	eventually(t, 2*time.Minute, what, func() string {
		_, err := binary.Decode(c.sh(t, "rbd export --no-progress vms/vm1 -")[512:], binary.LittleEndian, &s)
		if must(t, err); want(s) {
			return ""
		}
		time.Sleep(400 * time.Millisecond)
		return fmt.Sprintf("boot %d, write %d", s.Boot, s.Count)
	})
	return s
}

// storageGuideBlocks returns the code blocks of a section of docs/storage.md.
func storageGuideBlocks(t *testing.T, heading string, want int) (blocks []string) {
	text, err := os.ReadFile("../../../docs/storage.md")
	must(t, err)
	_, section, _ := strings.Cut(string(text), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, found := range regexp.MustCompile("(?s)```\\w*\n(.*?)```").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, found[1])
	}
	if len(blocks) != want {
		t.Fatalf("the section %q has %d code blocks; want %d", heading, len(blocks), want)
	}
	return blocks
}

// startCephCluster follows the guide, and returns the key of its client.
func startCephCluster(t *testing.T, l *Lab, c cephServer, monitor, rm string) (key string) {
	blocks := storageGuideBlocks(t, "Ceph RBD", 3)
	admin, node, disk := blocks[0], blocks[1], blocks[2]
	disk = regexp.MustCompile(`\s*<host name='mon[23].*`).ReplaceAllString(strings.Replace(disk, "mon1.example.com", monitor, 1), "")
	image := make([]byte, 1<<20)
	copy(image, writerCode)
	copy(image[510:], "\x55\xaa")
	must(t, os.WriteFile(filepath.Join(c.dir, "vm1.img"), image, 0o600))
	c.sh(t, admin)
	key = strings.TrimSpace(string(c.sh(t, "cat libvirt.key")))
	text := strings.NewReplacer("</cluster>", `<rm `+rm+`><vm name="vm1" xmlfile="/root/vm1.xml" autostart="0"/></rm></cluster>`, `token="2000"`, `token="3000"`, ` delay="5"`, "").
		Replace(Article{Version: 1}.Text(l.Hosts))
	for _, h := range l.Hosts {
		must(t, h.WriteFile("/root/libvirt.key", key+"\n", 0o600))
		run(t, h, "sh", "-ec", "cd /root\n"+node+"virsh capabilities") // a new libvirtd probes QEMU first
		must(t, h.WriteFile("/root/vm1.xml", `<domain type="qemu"><name>vm1</name><memory unit="MiB">16</memory>
<os><type arch="x86_64" machine="pc">hvm</type></os><features><acpi/></features>
<devices>`+strings.Replace(disk, "dev='vda' bus='virtio'", "dev='hda' bus='ide'", 1)+`</devices></domain>`, 0o644))
		must(t, h.WriteFile(confFile, text, 0o640))
	}
	for _, h := range l.Hosts {
		must(t, h.Start(t.Context(), "cmand"))
	}
	(&story{Lab: l, host1: l.Hosts[0], host2: l.Hosts[1]}).awaitMembers(t, time.Minute, l.Hosts...)
	awaitScript(t, l.Hosts[0], "clusvcadm --dry-run -e vm:vm1")
	return key
}

// TestStorageCeph runs a writing guest on RBD, set up as in docs/storage.md. The guest is migrated, loses its host, and is restored.
func TestStorageCeph(t *testing.T) {
	prereq.Long(t)
	l := start(t, 2, programs(t)...)
	host1, host2, ceph := l.Hosts[0], l.Hosts[1], startCeph(t, l)
	key := startCephCluster(t, l, ceph, storageAddress, "")
	run(t, host1, "clusvcadm", "-e", "vm:vm1", "-m", host1.ClusterName())
	ceph.awaitWrite(t, "the guest writes", func(s writerSector) bool { return s.Count > 3 })

	if out := try(t, host1, "cmand", "doctor"); strings.Contains(out.Stdout, "Ceph") {
		t.Errorf("doctor objects to the guide's set-up:\n%s", out.Stdout)
	}
	ceph.sh(t, "ceph auth caps client.libvirt mon 'allow r' osd 'allow rwx pool=vms'")
	wantOutput(t, host1, "cmand doctor", "client.libvirt may not blocklist a dead node")
	ceph.sh(t, "ceph auth caps client.libvirt mon 'profile rbd' osd 'profile rbd pool=vms'")
	if list := ceph.sh(t, "ceph osd blocklist ls"); strings.Contains(string(list), "/") {
		t.Errorf("doctor has changed the blocklist: %s", list)
	}

	migrate := "clusvcadm -M vm:vm1 -m " + host2.ClusterName()
	preview := strings.Replace(migrate, "-M", "--dry-run -M", 1)
	const setKey = "virsh secret-set-value $(virsh -q secret-list | awk '{print $1}') --file "
	shell(t, host2, "ceph-authtool --gen-print-key >/root/wrong.key; "+setKey+"/root/wrong.key")
	wantOutput(t, host1, preview, "refuses the VM's credentials")
	shell(t, host2, setKey+"/root/libvirt.key")
	wantOutput(t, host1, preview, "Result: Success")

	// The monitor stays reachable, so only a probe that reaches an OSD notices this.
	shell(t, host2, "nft 'add table inet osd; add chain inet osd out { type filter hook output priority 0; }; add rule inet osd out ip daddr "+storageAddress+" tcp dport 6800-7568 drop'")
	awaitScript(t, host1, "clustat --json -s vm:vm1 | grep 'rbd pool vms.*is unreachable'")
	wantOutput(t, host1, preview, "is unreachable")
	wantOutput(t, host1, migrate, "service running on original owner")
	shell(t, host2, "nft delete table inet osd")
	awaitScript(t, host1, `clustat --json -s vm:vm1 | grep '"no_failover_target": false'`)

	shell(t, host1, migrate)
	moved := ceph.awaitWrite(t, "the disk is readable", func(writerSector) bool { return true })
	ceph.awaitWrite(t, "the guest writes after the migration", func(s writerSector) bool { return s.Boot == 1 && s.Count > moved.Count+3 })

	must(t, host2.Cut(t.Context(), Public)) // so that the dead node closes no connection
	cut := time.Now()
	must(t, host2.PowerOff())
	last := ceph.awaitWrite(t, "the disk is readable", func(writerSector) bool { return true })
	first := ceph.awaitWrite(t, "the guest writes again", func(s writerSector) bool { return s.Boot > 1 })
	t.Logf("the guest wrote again after %.0f s", time.Since(cut).Seconds())
	if last.Boot != 1 || first.Boot != 2 || first.Count <= last.Count {
		t.Errorf("write %d of boot %d follows write %d of boot %d; want a second boot on the same data", first.Count, first.Boot, last.Count, last.Boot)
	}
	if out := try(t, host1, "sh", "-c", "cmand doctor; clustat --json; cat /var/log/cmand.log /var/log/cluster/*"); strings.Contains(out.Stdout+out.Stderr, key) {
		t.Error("the Ceph key is in a log or a reply")
	}

	installBackupScript(t, host1)
	shell(t, host1, "for night in 1 2; do VM_BACKUP_LOCAL=1 clusvcadm --hold vm:vm1 -- /root/vm-backup vm1 /root/backup || exit; done; [ $(stat -c %h /root/backup/current/hda.base) = 2 ]")
	shell(t, host1, "qemu-img convert /root/backup/current/hda.qcow2 /root/saved")
	saved := sectorIn(t, host1.Path("/root/saved"))
	ceph.awaitWrite(t, "the guest writes after the backup", func(s writerSector) bool { return s.Count > saved.Count })
	shell(t, host1, "cd /root; clusvcadm --force-off vm:vm1 && qemu-img convert -n -t none -O raw backup/current/hda.qcow2 rbd:vms/vm1:mon_host="+storageAddress+":id=libvirt:keyfile=libvirt.key")
	ceph.awaitWrite(t, "the disk is restored", func(s writerSector) bool { return s == saved })
}

// TestStorageCephFaults keeps a guest whose probe fails, and restarts one that has lost its own connection.
func TestStorageCephFaults(t *testing.T) {
	prereq.Long(t)
	l := start(t, 2, programs(t)...)
	host1, ceph := l.Hosts[0], startCeph(t, l)
	for _, h := range l.Hosts {
		shell(t, h, "echo "+storageAddress+" mon1.example.com >>/etc/hosts")
	}
	startCephCluster(t, l, ceph, "mon1.example.com", `fault_timeout="30"`)
	run(t, host1, "clusvcadm", "-e", "vm:vm1", "-m", host1.ClusterName())
	ceph.awaitWrite(t, "the guest writes", func(s writerSector) bool { return s.Count > 3 })

	shell(t, host1, "grep -v mon1 /etc/hosts >/root/hosts; cat /root/hosts >/etc/hosts") // the lab's name server is silent
	awaitScript(t, host1, "clustat --json -s vm:vm1 | grep '\"cause\".*is unreachable'")
	time.Sleep(50 * time.Second)
	before := ceph.awaitWrite(t, "the disk is readable", func(writerSector) bool { return true })
	if s := ceph.awaitWrite(t, "the guest writes", func(s writerSector) bool { return s.Count > before.Count }); s.Boot != 1 {
		t.Fatal("a silent name server has restarted the guest")
	}

	shell(t, host1, "nft 'add table inet ceph; add chain inet ceph in { type filter hook input priority 0; }; add rule inet ceph in ip saddr "+storageAddress+" drop'")
	cut := time.Now()
	ceph.awaitWrite(t, "the guest writes again", func(s writerSector) bool { return s.Boot == 2 })
	measured(t, "fault to next write", cut, time.Now())
	wantOutput(t, host1, "clustat --history vm:vm1", "forced power-off: fault_timeout expired")
}
