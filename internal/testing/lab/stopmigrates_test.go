package lab

import (
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestStopMigratesAndFailoverIsTold stops cmand on a host of the default pair, and later pulls that host's cord.
func TestStopMigratesAndFailoverIsTold(t *testing.T) {
	prereq.Long(t)
	p := defaultCluster(t, 2)
	guest := p.guests[1]
	boot := guest.checkHistory(t)
	wantRunning := func(h *Host) {
		t.Helper()
		p.awaitGuests(t, h, guest)
		if a := guest.awaitWrite(t, witnessDeadline, time.Now(), nil); a.boot != boot || a.host != h.Name {
			t.Fatalf("%s is in boot %d on %s; want boot %d on %s", guest.name, a.boot, a.host, boot, h.Name)
		}
	}
	shell(t, p.host2, signalStops)
	stopCmand(t, p.host2)
	wantRunning(p.host1)
	p.bringUp(t, p.host2)
	wantRunning(p.host2)

	p.awaitWhole(t)
	must(t, p.host2.PowerOff())
	p.awaitGuests(t, p.host1, guest)
	p.bringUp(t, p.host2)
	for _, h := range p.Hosts {
		awaitMatch(t, h, "hard-stop .*host2.* was fenced at .*Restarted on host1", "clustat", "--history", "vm:"+guest.name)
		t.Log(run(t, h, "clustat", "--history", "vm:"+guest.name))
	}
}
