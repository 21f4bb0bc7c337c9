package lab

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// fenceFrom is an agent that works from one host only, as where the way to the
// switch is broken for the others.
const fenceFrom = `#!/bin/sh
[ "$(hostname)" = %s ] || { echo "No route to the switch from $(hostname)" >&2; exit 1; }
exec /usr/sbin/fence_ipmilan
`

// hangFile is where fence_fake says what it runs while it hangs.
const hangFile = "/run/hang"

// TestMethods has three hosts that cannot be fenced by the first thing that is
// tried, and one by one loses them: a switch that cuts another plug, one that
// can be reached from one host alone, an agent that hangs. In the end one host
// is left, and is told to continue.
func TestMethods(t *testing.T) {
	prereq.Long(t)
	r := &methodRig{rig: newRig(t, 3, "../../../testdata/bin/fence_fake")}
	r.host3 = r.Host("host3")
	removeInBandIPMI(t, r.Hosts...) // or the cluster would find the wrong plug before it is used
	// The wrong plug is that of host1's second supply: host1 runs without it.
	if err := r.host1.AddSupply(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.daemon = `agent_timeout="8" override_time="2"`
	r.devices = func(h *Host) string {
		right := ipmi("right-"+h.Name, h.PowerAddress(), `action="off"`)
		switch h {
		case r.host1:
			return right + fmt.Sprintf("    <fencedevice name=\"hangs\" agent=\"fence_fake\" hang=%q/>\n", hangFile)
		case r.host2:
			return strings.Replace(right, `agent="fence_ipmilan"`, `agent="/root/fence_from" power_wait="2"`, 1)
		}
		return right + ipmi("wrong", r.host1.SupplyAddress(2), `action="off"`)
	}
	r.node = func(h *Host) string {
		switch h {
		case r.host1:
			return `<fence><method name="first"><device name="hangs"/></method><method name="second"><device name="right-host1" delay="10"/></method></fence>`
		case r.host2:
			return `<fence><method name="only"><device name="right-host2"/></method></fence>`
		}
		return `<fence><method name="first"><device name="wrong"/></method><method name="second"><device name="right-host3"/></method></fence>`
	}
	for _, h := range r.Hosts {
		if err := h.WriteFile("/root/fence_from", fmt.Sprintf(fenceFrom, r.host3.FQDN()), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	r.form(t, r.Hosts[1:]...)
	for _, step := range []struct {
		fact string
		do   func(*methodRig, *testing.T)
	}{
		{"a success is not believed while the node is in the ring", (*methodRig).wrongPlug},
		{"the next member tries what one cannot do", (*methodRig).oneHostOnly},
		{"an agent may wait as long as it is told, and no longer", (*methodRig).slowAgents},
		{"the last host goes on when it is told so", (*methodRig).wayBack},
	} {
		if !t.Run(step.fact, func(t *testing.T) { step.do(r, t) }) {
			t.FailNow() // the next would begin from nowhere
		}
	}
}

type methodRig struct {
	*rig
	host3 *Host
}

// wrongPlug: host3's cmand dies, its corosync does not, and the first method
// reports the success that it had elsewhere.
func (r *methodRig) wrongPlug(t *testing.T) {
	began := time.Now()
	r.host3.Signal(syscall.SIGKILL, Named("cmand"))
	var f *fencing
	eventually(t, 60*time.Second, "the first method is found out", func() string {
		for _, h := range r.Hosts[:2] {
			if len(h.Processes(QEMU("vm3"))) > 0 {
				t.Fatalf("vm3 runs on %s while host3 is in the ring", h.Name)
			}
		}
		switch f = detailsOf(t, r.host1).victim(r.host3); {
		case f == nil:
			return "nobody fences host3"
		case len(f.Tried) == 0 || f.Tried[0].Error == "":
			return fmt.Sprintf("tried: %+v", f.Tried)
		}
		return ""
	})
	found := time.Now()
	if a := f.Tried[0]; a.Method != "first" || a.Device != "wrong" || a.Agent != "fence_ipmilan" || a.By != r.host1.ClusterName() || !strings.Contains(a.Error, "still a cluster member") {
		t.Errorf("clustat --json tells of the attempt %+v; want the first method, by host1, and that host3 is in the ring", a)
	}
	awaitDark(t, 30*time.Second, r.host3)
	dark := time.Now()
	awaitService(t, time.Minute, "vm:vm3", "started "+r.host1.ClusterName(), r.host1) // its device is unproven
	if at, err := r.host1.Started("vm3"); err != nil || at.Before(found) {
		t.Errorf("vm3 was started on host1 at %s (%v), and host3 was in the ring at %s", at, err, found)
	}
	if got := sets(r.PowerEvents(began), r.host1); len(got) != 1 || got[0].Supply != 2 || got[0].Answer != "power:0" || !r.host1.On() {
		t.Errorf("the wrong switch was told %+v; want that it cut the second supply of host1, once", got)
	}
	t.Logf("found out after %.1fs, dark after %.1fs", found.Sub(began).Seconds(), dark.Sub(began).Seconds())
	wantFencing(t, fenceHistory(t, r.host1, r.host3, 0),
		[]string{r.host1.ClusterName(), `method "first", device "wrong", agent fence_ipmilan`, "still a cluster member"},
		[]string{r.host1.ClusterName(), "Success", `method "second", device "right-host3", agent fence_ipmilan`})
	eventually(t, 60*time.Second, "vm3 counts on host1", counts(t, r.host1, "vm3"))
	r.checkNeverTwice(t, "vm3")
	r.back(t, r.host3)
	awaitService(t, 60*time.Second, "vm:vm3", "started "+r.host3.ClusterName(), r.Hosts...)
}

// oneHostOnly: host2 loses its power, and its switch answers host3 alone.
func (r *methodRig) oneHostOnly(t *testing.T) {
	began := time.Now()
	if err := r.host2.PowerOff(); err != nil {
		t.Fatal(err)
	}
	awaitService(t, 60*time.Second, "vm:vm2", "started "+r.host1.ClusterName(), r.host1, r.host3)
	t.Logf("vm2 was moved after %.1fs", time.Since(began).Seconds())
	wantFencing(t, fenceHistory(t, r.host3, r.host2, 0),
		[]string{r.host1.ClusterName(), `method "only", device "right-host2", agent /root/fence_from`, "exit status 1: No route to the switch from " + r.host1.FQDN()},
		[]string{r.host3.ClusterName(), "Success", `method "only", device "right-host2", agent /root/fence_from`})
	eventually(t, 60*time.Second, "vm2 counts on host1", counts(t, r.host1, "vm2"))
	r.checkNeverTwice(t, "vm2")
	r.back(t, r.host2)
	awaitService(t, 60*time.Second, "vm:vm2", "started "+r.host2.ClusterName(), r.Hosts...)
}

// slowAgents: host1 is fenced by an agent that hangs, and one that is told to
// wait for longer than an agent may take.
func (r *methodRig) slowAgents(t *testing.T) {
	r.host1.Signal(syscall.SIGKILL, Named("corosync"))
	var pids []string
	eventually(t, 30*time.Second, "the first agent hangs on host2", func() string {
		text, err := r.host2.ReadFile(hangFile)
		if pids = strings.Fields(text); err != nil || len(pids) != 2 {
			return fmt.Sprintf("%v: %q", err, text)
		}
		return ""
	})
	// On a busy machine, this test notices the agent long after its start.
	line := regexp.MustCompile(`time=(\S+) .*fencing node host1`).FindStringSubmatch(run(t, r.host2, "cat", "/var/log/cmand.log"))
	if line == nil {
		t.Fatal("host2 has not logged the fencing of host1")
	}
	hangs, err := time.Parse(time.RFC3339, line[1])
	must(t, err)
	eventually(t, 30*time.Second, "the agent and its child have ended", func() string {
		if out := try(t, r.host2, append([]string{"kill", "-0"}, pids...)...); out.Exit == 0 || strings.Count(out.Stderr, "No such process") < 2 {
			return "they live: " + out.Stderr
		}
		return ""
	})
	ended := time.Now()
	if took := ended.Sub(hangs); took < 8*time.Second {
		t.Errorf("the agent that hangs ended after %s; want agent_timeout, 8 s", took)
	}
	awaitDark(t, 30*time.Second, r.host1)
	if took := time.Since(ended); took < 10*time.Second {
		t.Errorf("host1 was dark %s after the first agent's end; want delay, 10 s, at least", took)
	}
	t.Logf("the first agent ended after %.1fs, host1 was dark %.1fs later", ended.Sub(hangs).Seconds(), time.Since(ended).Seconds())
	eventually(t, time.Minute, "the fencing is over", func() string {
		if f := detailsOf(t, r.host2).victim(r.host1); f != nil {
			return fmt.Sprintf("%+v", *f)
		}
		return ""
	})
	wantFencing(t, fenceHistory(t, r.host2, r.host1, 0),
		[]string{r.host2.ClusterName(), `method "first", device "hangs", agent fence_fake`, "timed out after 8s"},
		[]string{r.host2.ClusterName(), "Success", `method "second", device "right-host1", agent fence_ipmilan`})
}

// wayBack: host2 is lost too, and neither comes back.
func (r *methodRig) wayBack(t *testing.T) {
	alone := []*Host{r.host3}
	if err := r.host2.PowerOff(); err != nil {
		t.Fatal(err)
	}
	eventually(t, 30*time.Second, "host3 has no quorum and stops its machine", func() string {
		if st := clustat(t, r.host3); st == nil || st.Quorum.Quorate != 0 {
			return "it is quorate"
		}
		if len(r.host3.Processes(QEMU("vm3"))) > 0 {
			return "vm3 runs"
		}
		return ""
	})
	told := time.Now()
	run(t, r.host3, "cman_tool", "expected", "-e", "1")
	const nodes, votes = "(host1) (host2) host3", "votes 1 of 1, quorum 1, Quorate"
	awaitNodes(t, alone, nodes, votes)
	for _, guest := range []string{"vm2", "vm3"} {
		awaitService(t, 60*time.Second, "vm:"+guest, "started "+r.host3.ClusterName(), r.host3)
	}
	t.Logf("vm2 and vm3 were started %.1fs after the word", time.Since(told).Seconds())
	got := fenceHistory(t, r.host3, r.host2, 2)
	wantFencing(t, got, []string{r.host3.ClusterName(), "Success", `method "only", device "right-host2"`})

	r.version++
	if err := r.host3.WriteFile(confFile, r.text(r.version), 0o640); err != nil {
		t.Fatal(err)
	}
	run(t, r.host3, "ccs_tool", "update", confFile)
	awaitNodes(t, alone, nodes, votes)
	eventually(t, time.Minute, "corosync has the new file", func() string {
		if out := run(t, r.host3, "cman_tool", "status"); !strings.Contains(out, fmt.Sprintf("Config Version: %d\n", r.version)) {
			return out
		}
		return ""
	})
	for _, guest := range []string{"vm2", "vm3"} {
		eventually(t, 60*time.Second, guest+" counts on host3", counts(t, r.host3, guest))
		r.checkNeverTwice(t, guest)
	}
	awaitNodes(t, alone, nodes, votes) // the override has outlived the file

	before := r.host3.Processes(QEMU("vm3"))
	r.host3.Signal(syscall.SIGKILL, Named("cmand"))
	if err := r.host3.Start(t.Context(), "cmand"); err != nil {
		t.Fatal(err)
	}
	awaitNodes(t, alone, nodes, votes) // and it outlives cmand
	awaitService(t, 60*time.Second, "vm:vm3", "started "+r.host3.ClusterName(), r.host3)
	if after := r.host3.Processes(QEMU("vm3")); !slices.Equal(before, after) {
		t.Errorf("vm3 was process %v and is %v after a restart of cmand", before, after)
	}
}
