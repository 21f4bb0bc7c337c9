package lab

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/lab/transcript"
	"fangnetz/internal/testing/prereq"
)

// guideValues are the lab's disk and sizes. The lab has the packages already, and no terminal for a password.
var guideValues = strings.NewReplacer("/dev/sdb", SharedDisk, "20G", "20M", "10G", "8M", "30G", "28M", "apt-get install", "dpkg -s >/dev/null", "-y drbd", "drbd", "-y coro", "coro",
	"--bmc-user fence", "--bmc-user fence --password-file /root/password")

// TestMirrorGuide types the commands of docs/mirror.md, and compares their output.
func TestMirrorGuide(t *testing.T) {
	prereq.Long(t)
	text, err := os.ReadFile("../../../docs/mirror.md")
	must(t, err)
	steps, err := transcript.Parse(string(text))
	must(t, err)
	r := newMirrorRig(t, 3)
	// The guide describes these events in words. Each precedes the first command with that beginning.
	events := map[string]func(){
		"host1# cmand arbiter-setup": func() {
			r.sh(t, r.host1, restToken)
			r.sh(t, r.Hosts[2], "rm -rf /etc/corosync/qnetd/nssdb; mkdir -p /run/corosync-qnetd")
		},
		"host1# ccs --setcman":                      func() { r.sh(t, r.Hosts[2], "corosync-qnetd") },
		"host1# ccs --addvm":                        func() { r.startOnLocalDisk(t) },
		"host1# clustat -s vm:web | grep -c 'host1": func() { r.pullCord(t) },
		"host2# clustat --check":                    func() { r.host2.SetSwitch(Switch{}); r.switchOn(t, r.host2) },
		"host2# vgcreate":                           func() { r.replaceDisk(t, "") },
		"host2# lvcreate": func() {
			r.replaceDisk(t, "rm -rf /etc/cluster/* /var/lib/cmand /etc/drbd.d/web.res /etc/corosync/qdevice/net/nssdb /etc/libvirt/qemu/web.xml "+enabledFile)
			r.sh(t, r.host2, "vgcreate vms "+SharedDisk)
		},
		"host1# clusvcadm -d": func() {
			r.migrate(t, "web", r.host2)
			if last := r.writes(t, "web"); last.boot != 2 {
				t.Errorf("the guest has booted %d times; want only the restart after the pulled cord", last.boot)
			}
		},
	}
	for _, s := range steps {
		for beginning, event := range events {
			if strings.HasPrefix(s.Where+"# "+s.Command, beginning) {
				event()
				delete(events, beginning)
			}
		}
		for _, h := range r.Hosts {
			if s.Where == h.Name || s.Where == "both" && h.number < 3 {
				r.typeStep(t, h, s)
			}
		}
	}
	if r.judge(t, "web"); len(events) > 0 {
		t.Errorf("the guide no longer has the commands %q", slices.Sorted(maps.Keys(events)))
	}
}

// typeStep repeats a command that only shows a state, until that is the guide's.
func (r *mirrorRig) typeStep(t *testing.T, h *Host, s transcript.Step) {
	shows := strings.HasPrefix(s.Command, "clustat") || strings.HasPrefix(s.Command, "drbdadm dstate")
	for deadline := time.Now().Add(emulatedLimit); ; r.sleep(2 * time.Second) {
		out, err := h.Run(t.Context(), "sh", "-c", "exec 2>&1; "+guideValues.Replace(s.Command))
		r.check(t, err)
		if out.Exit == 0 && s.Shows(strings.Split(out.Stdout, "\n")) {
			t.Logf("%s# %s\n%s", h.Name, s.Command, out.Stdout)
			return
		}
		if !shows || time.Now().After(deadline) {
			t.Fatalf("docs/mirror.md:%d: %s# %s\nexit status %d:\n%s", s.Line, h.Name, s.Command, out.Exit, out.Stdout)
		}
	}
}

func (r *mirrorRig) startOnLocalDisk(t *testing.T) {
	r.sh(t, r.host1, "lvcreate -n local -L 8M vms; mkfs.ext4 -q /dev/vms/local; modprobe ext4; mount /dev/vms/local /mnt; cp /srv/guest.img /mnt; echo '"+
		counterXML("web", "/mnt/guest.img", false)+"' >/tmp/web.xml; virsh define /tmp/web.xml; virsh start web")
	r.writes(t, "web")
}

func (r *mirrorRig) pullCord(t *testing.T) {
	r.wantOn(t, r.host2, "web")
	r.both(t, "sync")
	r.pullCordOf(t, r.host2)
	began := time.Now()
	r.wantOn(t, r.host1, "web")
	t.Logf("the guest has restarted after %.0f s of the hosts' clocks", r.hostSeconds(time.Since(began)))
}

// replaceDisk shuts host2 down, runs a last script there, and boots it with a blank disk.
func (r *mirrorRig) replaceDisk(t *testing.T, last string) {
	r.sh(t, r.host2, "reboot")
	r.awaitSignal(t, r.host2, "halted")
	r.sh(t, r.host2, last+"\nsync")
	r.switchOff(t, r.host2)
	r.check(t, r.host2.FitLocalDisk())
	if r.switchOn(t, r.host2); last == "" {
		r.await(t, r.host2, "clustat -Q")
	}
}
