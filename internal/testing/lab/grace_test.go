package lab

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// hiccup is a fault of one healthy host that must cost no guest.
type hiccup struct {
	name    string
	onThree bool // three nodes outlast it too
	happen  func(t *testing.T, p *witnessPair, h *Host)
}

var hiccups = []hiccup{
	{"a cluster cable is out for 10 s", true, func(t *testing.T, _ *witnessPair, h *Host) { unplug(t, 10*time.Second, h) }},
	{"the network restarts", true, func(t *testing.T, p *witnessPair, h *Host) { p.unplugAll(t, 5*time.Second, h) }},
	{"all cables are out for 10 s", true, func(t *testing.T, p *witnessPair, h *Host) { p.unplugAll(t, 10*time.Second, h) }},
	{"a firewall drops corosync's packets", true, func(t *testing.T, p *witnessPair, h *Host) {
		must(t, h.Deafen(t.Context(), 100, p.Hosts...))
		time.Sleep(20 * time.Second)
		must(t, h.Undeafen(t.Context()))
	}},
	{"corosync stalls for 15 s", true, func(_ *testing.T, _ *witnessPair, h *Host) { stallFor(15*time.Second, h, Named("corosync")) }},
	{"corosync stalls for 5 s", false, func(_ *testing.T, _ *witnessPair, h *Host) { stallFor(5*time.Second, h, Named("corosync")) }},
	{"the host stalls for 5 s", false, func(_ *testing.T, _ *witnessPair, h *Host) { stallFor(5*time.Second, h, everyProcess) }},
	{"a port flaps", false, func(t *testing.T, _ *witnessPair, h *Host) {
		for range 3 {
			unplug(t, 4*time.Second, h)
			time.Sleep(6 * time.Second)
		}
	}},
	{"the switch is off for 10 s, and one port for 20 s", false, func(t *testing.T, p *witnessPair, h *Host) {
		p.rebootSwitch(t, 10*time.Second, 10*time.Second, false, h, func() {})
	}},
	{"a cluster cable is out for 60 s", false, func(t *testing.T, p *witnessPair, h *Host) {
		back := time.After(time.Minute)
		must(t, h.Cut(t.Context(), Cluster))
		awaitMatch(t, p.host1, "is cut off; .* at about .*: the node is alive, because it still writes to the witness; repair the cluster network", "clustat", "--check")
		<-back
		must(t, h.Mend(t.Context(), Cluster))
	}},
	{"only the cluster's switch is off for 70 s", false, func(t *testing.T, p *witnessPair, _ *Host) { unplug(t, 70*time.Second, p.Hosts...) }},
	{"corosync crashes", true, func(t *testing.T, p *witnessPair, h *Host) {
		h.Signal(syscall.SIGKILL, Named("corosync"))
		eventually(t, time.Minute, "cmand has ended", func() string { return map[bool]string{true: "it runs"}[len(h.Processes(Named("cmand"))) > 0] })
		time.Sleep(time.Second)
		p.startUnit(t, h)
	}},
}

// everyProcess omits only the test's own commands. Their nsenter would stop too, and then never reap them.
func everyProcess(p Process) bool {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.pid))
	_, rest, _ := strings.Cut(string(status), "\nPPid:\t")
	parent, _, _ := strings.Cut(rest, "\n")
	name, _ := os.ReadFile("/proc/" + parent + "/comm")
	return string(name) != "nsenter\n"
}

func unplug(t *testing.T, d time.Duration, hosts ...*Host) {
	for _, h := range hosts {
		must(t, h.Cut(t.Context(), Cluster))
	}
	time.Sleep(d)
	for _, h := range hosts {
		must(t, h.Mend(t.Context(), Cluster))
	}
}

func (p *witnessPair) unplugAll(t *testing.T, d time.Duration, h *Host) {
	p.setPorts(t, false, true, h)
	time.Sleep(d)
	p.setPorts(t, true, true, h)
}

func stallFor(d time.Duration, h *Host, match func(Process) bool) {
	h.Signal(syscall.SIGSTOP, match)
	time.Sleep(d)
	h.Signal(syscall.SIGCONT, match)
}

// outlast checks that no agent has even begun, because a slow one could lose the race against the host's return.
func (p *witnessPair) outlast(t *testing.T, c hiccup) {
	p.step(t, c.name, func(t *testing.T) {
		for i, h := range p.Hosts {
			defer p.spared(t, h, p.guests[i])()
		}
		c.happen(t, p, p.host2)
		for _, h := range p.Hosts {
			if logged(t, h, "cmand.log", "fencing node") > 0 {
				t.Fatalf("%s has begun to fence a healthy host", h.Name)
			}
		}
		p.bringUp(t, p.Hosts...) // systemd would restart a cmand that has withdrawn
		p.awaitWhole(t)
	})
}

func TestHiccupsOfAPair(t *testing.T) {
	prereq.Long(t)
	p := defaultCluster(t, 2)
	defer p.notFenced(t, time.Now())
	for _, c := range hiccups {
		p.outlast(t, c)
	}
	awaitMatch(t, p.host1, "has been lost three times within an hour", "clustat", "--check")
}

func TestHiccupsOfThree(t *testing.T) {
	prereq.Long(t)
	p := defaultCluster(t, 3)
	defer p.notFenced(t, time.Now())
	for _, c := range hiccups {
		if c.onThree {
			p.outlast(t, c)
		}
	}
}

// TestCutOffHostIsNotCalledFailed pulls a cluster cable for good, and then the cord of the same host. Only the first
// account may say that the host was cut off.
func TestCutOffHostIsNotCalledFailed(t *testing.T) {
	prereq.Long(t)
	p := defaultCluster(t, 2)
	run(t, p.host1, "ccs", "--change", "rm", "outage_timeout=40")
	accounts := func(fenced, cutOff int) {
		t.Helper()
		const count = `[ $(grep -o '"service":"vm:vm2"[^}]*%s' /var/lib/cmand/hard-stops.json | wc -l) = %d ]`
		awaitScript(t, p.host1, fmt.Sprintf(count+" && "+count, `"kind":"fenced"`, fenced, `"cut_off":true`, cutOff))
	}
	must(t, p.host2.Cut(t.Context(), Cluster))
	p.awaitGuests(t, p.host1, p.guests...)
	accounts(1, 1)

	must(t, p.host2.Mend(t.Context(), Cluster))
	p.bringUp(t, p.host2)
	p.awaitWhole(t)
	p.place(t, p.host2, p.guests[1])
	pullCord(t, p.host2)
	p.awaitGuests(t, p.host1, p.guests...)
	accounts(2, 1)
}

// TestLateBMC hangs a host, whose BMC loses its link for 30 s when it switches the power off. The agent fails, but
// the guest must not wait for the watchdog, and the host must be switched on again.
func TestLateBMC(t *testing.T) {
	prereq.Long(t)
	p := defaultCluster(t, 2)
	hung := time.Now()
	p.setPorts(t, false, true, p.host2)
	awaitMatch(t, p.host1, "at about .*: its fence device reports it on", "clustat", "--check")
	for p.host2.On() && time.Since(hung) < witnessDeadline {
		time.Sleep(time.Millisecond)
	}
	setBMCs(t, false, p.host2)
	if time.Since(hung) < p.conf.Grace() {
		t.Fatalf("the host was switched off after %v", time.Since(hung))
	}
	time.Sleep(30 * time.Second)
	setBMCs(t, true, p.host2)
	measured(t, "hang to first write", hung, p.awaitGuests(t, p.host1, p.guests[1]))
	if witnessed(t, p.host1) > 0 || logged(t, p.host1, "cmand.log", "agent fence_watchdog result: success") > 0 {
		t.Error("the guest has waited for the watchdog")
	}
	t.Logf("the agent has failed %d times", logged(t, p.host1, "cmand.log", "error from agent"))
	eventually(t, time.Minute, "the host is switched on", func() string { return map[bool]string{false: "it is off"}[p.host2.On()] })
}
