package lab

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/sys/wait"
	"fangnetz/internal/testing/prereq"
)

// ownCPU replaces a host's /proc/stat, which shows the whole machine. The host then has one CPU, which is as busy as
// its QEMUs are.
func ownCPU(t *testing.T, h *Host) {
	const tick = 10 * time.Millisecond
	shell(t, h, "{ printf 'cpu %-80s\\n' '0 0 0 0'; grep -v '^cpu ' /proc/stat; } >/run/stat; mount --bind /run/stat /proc/stat")
	stat, err := os.OpenFile(fmt.Sprintf("/proc/%d/root/run/stat", h.pid()), os.O_WRONLY, 0)
	must(t, err)
	go func() {
		defer stat.Close()
		var busy, idle time.Duration
		before := map[int]time.Duration{}
		for at := time.Now(); wait.Sleep(t.Context(), time.Second) == nil; at = time.Now() {
			var used time.Duration
			for _, p := range h.Processes(Named("qemu-system-x86")) {
				var clock unix.Timespec
				if processClock := int32(^p.pid<<3 | 2); unix.ClockGettime(processClock, &clock) == nil { // clock_getcpuclockid(3)
					used += time.Duration(clock.Nano()) - before[p.pid]
					before[p.pid] = time.Duration(clock.Nano())
				}
			}
			elapsed := time.Since(at)
			busy, idle = busy+min(used, elapsed), idle+max(0, elapsed-used)
			stat.WriteAt(fmt.Appendf(nil, "cpu %d 0 0 %d 0 0 0 0 0 0", busy/tick, idle/tick), 0)
		}
	}()
}

// TestBalance lets two guests spin on one CPU of a pair. The one that may move must be advised first, and then move
// without a reboot. The threshold is low, because other tests take a part of that CPU.
func TestBalance(t *testing.T) {
	prereq.Long(t)
	p := newGuestPair(t, `<vm name="dc" autostart="0" balance="0"/><vm name="db" autostart="0"/>`)
	for _, h := range p.Hosts {
		ownCPU(t, h)
	}
	for _, name := range []string{"dc", "db"} {
		run(t, p.host1, "clusvcadm", "-e", "vm:"+name, "-m", p.host1.ClusterName())
		p.inGuest(t, name, "while :; do :; done")
		shell(t, p.host1, "taskset -apc 0 $(cat /run/libvirt/qemu/"+name+".pid)")
	}
	began, guest := time.Now(), run(t, p.host1, "virsh", "qemu-agent-command", "db", `{"execute":"guest-file-open","arguments":{"path":"/proc/uptime"}}`)
	run(t, p.host1, "ccs", "--change", "rm", "balance=advise", "balance_threshold=20")
	eventually(t, 10*time.Minute, "a migration is advised", func() string {
		time.Sleep(2 * time.Second)
		if status := run(t, p.host2, "clustat", "--json"); !strings.Contains(status, `"service": "vm:db"`) {
			return status
		}
		return ""
	})
	if took := time.Since(began); took < 3*time.Minute || p.owner(t, "db") != p.host1 {
		t.Fatalf("the advice came after %v, or vm:db has already moved", took)
	}
	t.Logf("advised after %v", time.Since(began))

	p.killCmand(t, p.host2)
	run(t, p.host1, "ccs", "--change", "rm", "balance=auto")
	moved := awaitEntry(t, p.host1, "db", "balance", began)
	t.Logf("moved after %v: %+v", moved.end().Sub(began), moved)
	if p.owner(t, "db") != p.host2 || p.owner(t, "dc") != p.host1 || !strings.Contains(moved.Reason, "should fall from") {
		t.Fatal(run(t, p.host1, "clustat", "--history"))
	}
	// The file is still open only if the guest has kept running.
	run(t, p.host2, "virsh", "qemu-agent-command", "db", `{"execute":"guest-file-close","arguments":`+strings.Replace(guest, "return", "handle", 1)+"}")
}
