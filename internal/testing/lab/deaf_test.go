package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

func TestDeafWithAShortToken(t *testing.T)   { prereq.Long(t); oneWayLinks(t, 3*time.Second) }
func TestDeafWithADefaultToken(t *testing.T) { prereq.Long(t); oneWayLinks(t, 10*time.Second) }
func TestDeafWithALongToken(t *testing.T)    { prereq.Long(t); oneWayLinks(t, 20*time.Second) }

// oneWayLinks drops the packets from one host to another. corosync excludes either end of the
// link, and cannot keep a stable membership while the excluded node is running. Only that
// node may lose its VM, even when it reboots with the link still broken.
func oneWayLinks(t *testing.T, token time.Duration) {
	// corosync behaves differently along and against the direction of the token, and when
	// the node with the lowest ID is not affected.
	for _, link := range [][2]string{{"host1", "host2"}, {"host2", "host1"}, {"host2", "host3"}} {
		t.Run(link[0]+"-"+link[1], func(t *testing.T) { oneWayLink(t, token, link[0], link[1]) })
	}
}

func oneWayLink(t *testing.T, token time.Duration, from, to string) {
	r := newRig(t, 3)
	r.devices = func(h *Host) string { return ipmi("power-"+h.Name, h.PowerAddress(), `action="off"`) }
	r.node = func(h *Host) string {
		return fmt.Sprintf(`<fence><method name="power"><device name="power-%s"/></method></fence>`, h.Name)
	}
	r.token, r.timeout = token, 60
	r.form(t, r.Hosts...)
	checkPriorities(t, r.host1)
	sender, receiver, limit := r.Host(from), r.Host(to), 2*time.Minute+10*token
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	began := time.Now()
	must(receiver.Deafen(t.Context(), 100, sender))
	var victim *Host
	eventually(t, limit, "one end of the link is fenced", func() string {
		for _, victim = range []*Host{sender, receiver} {
			if !victim.On() {
				return ""
			}
		}
		return "both have power"
	})
	t.Logf("%s was fenced after %.1fs; it withdrew first: %t", victim.Name, time.Since(began).Seconds(),
		strings.Contains(cmandLog(t, victim), "stopping corosync so that"))
	survivors := slices.DeleteFunc(slices.Clone(r.Hosts), func(h *Host) bool { return h == victim })
	settled := func() {
		t.Helper()
		awaitService(t, limit, "vm:"+homeVM(victim), "started "+survivors[0].ClusterName(), survivors...)
		for _, h := range survivors {
			if at, err := h.Started(homeVM(h)); err != nil || at.After(began) {
				t.Fatalf("%s did not keep running on %s (%v)", homeVM(h), h.Name, err)
			}
			r.checkNeverTwice(t, homeVM(h))
		}
	}
	settled()
	t.Logf("its VM was recovered after %.1fs", time.Since(began).Seconds())

	must(victim.Enable(false))
	must(victim.PowerOn(t.Context()))
	must(receiver.Deafen(t.Context(), 100, sender))
	booted := time.Now()
	must(victim.Start(t.Context(), "cmand"))
	eventually(t, limit, victim.Name+" gives up joining", func() string {
		if log := cmandLog(t, victim); !strings.Contains(log, "is reachable but does not form a membership with this node") {
			return log
		}
		return ""
	})
	t.Logf("%s gave up joining after %.1fs", victim.Name, time.Since(booted).Seconds())
	settled()

	must(receiver.Undeafen(t.Context()))
	must(victim.Ensure(t.Context(), "cmand"))
	r.awaitMembers(t, limit, r.Hosts...)
	for _, h := range survivors {
		if at, err := h.Started(homeVM(h)); err != nil || at.After(began) {
			t.Errorf("%s did not keep running on %s (%v)", homeVM(h), h.Name, err)
		}
	}
	if slices.ContainsFunc(r.PowerEvents(booted), func(e PowerEvent) bool { return strings.HasPrefix(e.Asked, "set") }) {
		t.Errorf("a node was fenced after the reboot: %+v", r.PowerEvents(booted))
	}
}

// checkPriorities verifies that a busy corosync cannot starve the processes that supervise it.
// cmand's children must not inherit its priority.
func checkPriorities(t *testing.T, h *Host) {
	t.Helper()
	want := map[string]string{"cmand-watchdog": "SCHED_RR"}
	if runtime.NumCPU() <= 4 {
		want["corosync"], want["cmand"] = "SCHED_OTHER nice -20", "SCHED_OTHER|SCHED_RESET_ON_FORK nice -20"
	}
	for name, policy := range want {
		got := run(t, h, "sh", "-c", `pid=$(pgrep -x `+name+`); echo $(chrt -p $pid | sed -n 's/.*policy: //p') nice $(ps -o ni= -p $pid)`)
		if !strings.HasPrefix(got, policy) {
			t.Errorf("%s runs with %s; want %s", name, strings.TrimSpace(got), policy)
		}
	}
}

// cmandLog returns the log of a host's cmand, even if the host is powered off.
func cmandLog(t *testing.T, h *Host) string {
	t.Helper()
	log, err := os.ReadFile(filepath.Join(h.Logs(), "cmand.log"))
	if err != nil {
		t.Fatal(err)
	}
	return string(log)
}
