package lab

import (
	"fmt"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestDualSupply has two hosts with two supplies each that can no longer hear
// each other. The file is RHEL 5's, whose option="off" today's agents do not
// know: taken literally, each supply would be rebooted by itself, every agent
// would report success, and no host would ever be dark (docs/dev/rhcs/fencing-quorum.md, "Fence
// agents of today").
func TestDualSupply(t *testing.T) {
	prereq.Long(t)
	r := newRig(t, 2)
	for _, h := range r.Hosts {
		if err := h.AddSupply(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	r.devices = func(h *Host) string {
		return ipmi(h.Name+"-a", h.SupplyAddress(1), "") + ipmi(h.Name+"-b", h.SupplyAddress(2), "")
	}
	r.node = func(h *Host) string {
		delay := ""
		if h == r.host1 {
			delay = ` delay="10"`
		}
		return fmt.Sprintf(`<fence><method name="dual"><device name="%[1]s-a" option="off"%[2]s/><device name="%[1]s-b" option="off"/>`+
			`<device name="%[1]s-a" option="on"/><device name="%[1]s-b" option="on"/></method></fence>`, h.Name, delay)
	}
	r.form(t, r.Hosts...)

	cut := time.Now()
	if err := r.host2.Cut(t.Context(), Cluster); err != nil {
		t.Fatal(err)
	}
	awaitService(t, 60*time.Second, "vm:vm2", "started "+r.host1.ClusterName(), r.host1)
	moved := time.Now()
	eventually(t, 60*time.Second, "vm2 counts on host1", counts(t, r.host1, "vm2"))
	eventually(t, time.Minute, "vm1 goes on on host1", counts(t, r.host1, "vm1"))
	eventually(t, 60*time.Second, "host2 is up again", func() string {
		if !r.host2.On() || clustat(t, r.host2) == nil {
			return "no"
		}
		return ""
	})

	events := r.PowerEvents(cut)
	if got := sets(events, r.host1); len(got) > 0 {
		t.Errorf("the survivor's switches were used: %+v", got)
	}
	var order []string
	for _, e := range sets(events, r.host2) {
		order = append(order, fmt.Sprintf("%d: %s %s", e.Supply, e.Asked, e.Answer))
		t.Logf("+%.1fs host2, supply %d: %s", e.At.Sub(cut).Seconds(), e.Supply, e.Asked)
	}
	if got, want := fmt.Sprint(order), "[1: set power 0 power:0 2: set power 0 power:0 1: set power 1 power:1 2: set power 1 power:1]"; got != want {
		t.Errorf("host2's switches were told %s; want %s", got, want)
	}
	dark := darkness(events, r.host2, 2)
	if len(dark) != 1 || dark[0].to.IsZero() {
		t.Fatalf("host2 had no power from either supply %d times: %v; want once, and then power", len(dark), dark)
	}
	if at, err := r.host1.Started("vm2"); err != nil || at.Before(dark[0].from.Add(-time.Millisecond)) {
		t.Errorf("vm2 was started on host1 at %s (%v), before host2 was dark at %s", at, err, dark[0].from)
	}
	t.Logf("host2 was dark from +%.1fs to +%.1fs, vm2 was moved after %.1fs", dark[0].from.Sub(cut).Seconds(), dark[0].to.Sub(cut).Seconds(), moved.Sub(cut).Seconds())
	r.checkNeverTwice(t, "vm1")
	r.checkNeverTwice(t, "vm2")
}

// span is a time; to is zero while it lasts.
type span struct{ from, to time.Time }

// darkness is when, by the records of its switches, none of a host's supplies
// had power. In the beginning all have.
func darkness(events []PowerEvent, h *Host, supplies int) []span {
	off := map[int]bool{}
	var dark []span
	for _, e := range sets(events, h) {
		before := len(off)
		switch e.Answer {
		case "power:0":
			off[e.Supply] = true
		case "power:1":
			delete(off, e.Supply)
		}
		switch {
		case before < supplies && len(off) == supplies:
			dark = append(dark, span{from: e.At})
		case before == supplies && len(off) < supplies:
			dark[len(dark)-1].to = e.At
		}
	}
	return dark
}
