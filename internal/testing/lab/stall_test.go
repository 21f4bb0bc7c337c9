package lab

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

const (
	stallLog  = "/run/cmand.fifo"   // cmand's standard error
	stallRead = "/run/cmand.read"   // pid of the reader
	stallDisk = "/root/state.img"   // holds the file system of /var/lib/cmand
	stateDir  = "/var/lib/cmand"    //
	awayFile  = "/run/libvirt/away" // libvirtd's socket, while it is away
)

func TestStallsTogether(t *testing.T)  { prereq.Long(t); stalls(t, 12*time.Second, stillStanding()) }
func TestStallsOfTheLog(t *testing.T)  { prereq.Long(t); stalls(t, time.Minute, faultsOf("log")...) }
func TestStallsOfDNS(t *testing.T)     { prereq.Long(t); stalls(t, time.Minute, faultsOf("DNS|resolv")...) }
func TestStallsOfTheDisk(t *testing.T) { prereq.Long(t); stalls(t, time.Minute, faultsOf("disk")...) }
func TestStallsOfLibvirt(t *testing.T) {
	prereq.Long(t)
	stalls(t, time.Minute, faultsOf("libvirtd")...)
}
func TestStallsOfSSH(t *testing.T) { prereq.Long(t); stalls(t, time.Minute, faultsOf("sshd")...) }
func TestStallsOfTheSocket(t *testing.T) {
	prereq.Long(t)
	stalls(t, time.Minute, faultsOf("^the socket")...)
}

// faultsOf returns each fault whose name matches as a set of its own.
func faultsOf(pattern string) (sets [][]stallFault) {
	for _, f := range stallFaults {
		if regexp.MustCompile(pattern).MatchString(f.name) {
			sets = append(sets, []stallFault{f})
		}
	}
	return sets
}

// stalls takes from host1 what surrounds its cmand, while nothing happens
// and while cmand starts, a machine migrates, a configuration is pushed: no host
// leaves the ring, no machine ends, no host is fenced. The faults of a set are applied together.
func stalls(t *testing.T, length time.Duration, sets ...[]stallFault) {
	r := &stallRig{rig: newRig(t, 2)}
	r.daemon, r.timeout = `override_time="2"`, 60
	r.devices = func(h *Host) string { return ipmi("power-"+h.Name, h.PowerAddress(), `action="off"`) }
	r.node = func(h *Host) string {
		return fmt.Sprintf(`<fence><method name="power"><device name="power-%s"/></method></fence>`, h.Name)
	}
	shell(t, r.host1, fmt.Sprintf(stallSetup, stallLog, stallRead, stallDisk, stateDir))
	r.form(t, r.Hosts...)
	for _, phase := range []struct {
		name string
		do   func(*testing.T)
	}{
		{"nothing happens", func(*testing.T) {}},
		{"cmand starts", r.restart},
		{"a machine migrates", r.move},
		{"a configuration is pushed", r.push},
	} {
		for _, faults := range sets {
			if !t.Run(phase.name+", "+faults[0].name, func(t *testing.T) { r.stall(t, phase.do, length, faults) }) {
				t.FailNow() // the next would begin from nowhere
			}
		}
	}
}

type stallRig struct{ *rig }

// stallSetup gives cmand a log that another process reads, and a disk of its own
// for its state.
const stallSetup = `set -e
printf '#!/bin/sh\nexec 3<>%[1]s\nexec /usr/sbin/cmand </dev/null >/dev/null 2>%[1]s 3>&-\n' >/root/cmand
chmod +x /root/cmand
sed -i 's|start /usr/sbin/cmand|setsid /root/cmand </dev/null >/dev/null 2>\&1 \&|' /etc/rc.boot
mkfifo %[1]s
printf '#!/bin/sh\nsetsid sh -c "exec cat <%[1]s" </dev/null >>/var/log/cmand.log 2>/dev/null &\necho $! >%[2]s\n' >/root/readlog
chmod +x /root/readlog
/root/readlog >/dev/null
mknod /dev/loop-control c 10 237
for n in $(seq 0 63); do mknod /dev/loop$n b 7 $n; done
truncate -s 32M %[3]s
mkfs.ext4 -q %[3]s
mkdir -p %[4]s
mount -o loop %[3]s %[4]s`

// stallFault is one thing that surrounds cmand and fails: scripts for host1.
type stallFault struct {
	name, begin, end string
	still            bool // it stands still, and can do so together with all others
	anywhere         bool // it needs nothing of stallSetup
}

var stallFaults = []stallFault{
	{"who reads the log stands still", "kill -STOP $(cat " + stallRead + ")", "kill -CONT $(cat " + stallRead + ")", true, false},
	{"nobody reads the log", "kill -9 $(cat " + stallRead + ")", "/root/readlog >/dev/null", false, false},
	{"DNS is silent", "echo nameserver " + nobody + " >/etc/resolv.conf", ": >/etc/resolv.conf", true, true},
	{"DNS is not there", "echo nameserver 127.0.0.1 >/etc/resolv.conf", ": >/etc/resolv.conf", false, true},
	{"there is no resolv.conf", "rm /etc/resolv.conf", ": >/etc/resolv.conf", false, true},
	{"the state's disk stands still", "fsfreeze -f " + stateDir, "fsfreeze -u " + stateDir, true, false},
	{"the state's disk is read-only", "mount -o remount,ro " + stateDir, "mount -o remount,rw " + stateDir, false, false},
	{"the state's disk is full", "! dd if=/dev/zero of=" + stateDir + "/fill bs=64k 2>/dev/null", "rm " + stateDir + "/fill", false, false},
	{"libvirtd stands still", "pkill -STOP -x libvirtd", "pkill -CONT -x libvirtd", true, false},
	{"libvirtd is gone", "pkill -9 -x libvirtd", "/etc/rc.boot libvirtd", false, false},
	{"libvirtd's socket is gone", "mv /run/libvirt/libvirt-sock " + awayFile, "mv " + awayFile + " /run/libvirt/libvirt-sock", false, true},
	{"sshd stands still", "pkill -STOP -x sshd", "pkill -CONT -x sshd", true, true},
	{"sshd is gone", "pkill -9 -x sshd", "/etc/rc.boot sshd", false, true},
	{"the socket is gone", "rm /run/cluster/cmand.sock", ":", true, true},
	{"the socket's folder is gone", "rm -r /run/cluster/cmand.sock; chmod 0 /run/cluster", "chmod 755 /run/cluster", false, false},
}

func stillStanding() []stallFault {
	var faults []stallFault
	for _, f := range stallFaults {
		if f.still {
			faults = append(faults, f)
		}
	}
	return faults
}

// stall makes what is given fail on host1 for some time, and has something done
// meanwhile.
func (r *stallRig) stall(t *testing.T, do func(*testing.T), limit time.Duration, faults []stallFault) {
	began, ring := time.Now(), r.ring(t)
	watches := []*Watch{r.Watch("vm1"), r.Watch("vm2")}
	for _, f := range faults {
		shell(t, r.host1, f.begin)
	}
	do(t)
	time.Sleep(time.Until(began.Add(limit)))
	for _, f := range faults {
		shell(t, r.host1, f.end)
	}
	eventually(t, 30*time.Second, "clustat answers on host1", func() string {
		out := try(t, r.host1, "clustat")
		if out.Exit != 0 {
			return out.Stderr
		}
		return ""
	})
	r.home(t)
	r.awaitStable(t)
	for _, w := range watches {
		seen, err := w.Stop()
		if err != nil {
			t.Fatal(err)
		}
		checkOneRun(t, seen)
	}
	r.notFenced(t, began)
	if now := r.ring(t); now != ring {
		t.Errorf("the ring was %d before and is %d now", ring, now)
	}
	if t.Failed() {
		log, _ := r.host1.ReadFile("/var/log/cmand.log")
		t.Log(log[max(0, len(log)-6000):])
	}
}

// home moves the migrated VMs back.
func (r *stallRig) home(t *testing.T) {
	for guest, home := range map[string]*Host{"vm1": r.host1, "vm2": r.host2} {
		service := "vm:" + guest
		eventually(t, 60*time.Second, service+" is started", func() string {
			st := clustat(t, r.host2)
			if got := st.service(service); !strings.HasPrefix(got, "started ") {
				return got
			}
			return ""
		})
		if clustat(t, r.host2).service(service) != "started "+home.ClusterName() {
			run(t, r.host2, "clusvcadm", "-M", service, "-m", home.ClusterName())
		}
	}
}

// ring is the sequence number of the ring, as host2 has it.
func (r *stallRig) ring(t *testing.T) uint64 {
	t.Helper()
	var st struct{ Cluster struct{ Generation uint64 } }
	if err := json.Unmarshal([]byte(run(t, r.host2, "clustat", "--json")), &st); err != nil {
		t.Fatal(err)
	}
	return st.Cluster.Generation
}

// restart is what a unit does whose cmand was killed.
func (r *stallRig) restart(t *testing.T) {
	r.host1.Signal(syscall.SIGKILL, func(p Process) bool { return Named("cmand")(p) && !strings.Contains(p.Command, "watchdog") })
	if err := r.host1.Start(t.Context(), "cmand"); err != nil {
		t.Fatal(err)
	}
	eventually(t, time.Minute, "host1 is back", func() string {
		return strings.TrimPrefix(clustat(t, r.host2).member(r.host1.ClusterName()), "online 1, manager 1")
	})
}

// move requests a migration away from host1 and one to host1. The requests may fail.
func (r *stallRig) move(t *testing.T) {
	for guest, to := range map[string]*Host{"vm1": r.host2, "vm2": r.host1} {
		out := try(t, r.host2, "clusvcadm", "-M", "vm:"+guest, "-m", to.ClusterName())
		t.Logf("%s to %s: exit %d, %s%s", guest, to.Name, out.Exit, out.Stdout, out.Stderr)
	}
}

// push pushes a configuration that differs in its version, which may be refused.
func (r *stallRig) push(t *testing.T) {
	r.version++
	if err := r.host2.WriteFile("/root/next.conf", r.text(r.version), 0o640); err != nil {
		t.Fatal(err)
	}
	out := try(t, r.host2, "ccs_tool", "update", "/root/next.conf")
	t.Logf("exit %d, %s%s", out.Exit, out.Stdout, out.Stderr)
}
