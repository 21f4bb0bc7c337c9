package watchdog

import (
	"path/filepath"
	"testing"
	"time"

	"fangnetz/internal/model/timing"
)

// The short lease overrides outage_timeout and the other leases.
func TestJudgeEnforcesTheShortLease(t *testing.T) {
	const contact = time.Hour
	for _, runs := range []bool{true, false} {
		var j Judge
		for now := contact; now < contact+timing.ShortLease+time.Second; now += 250 * time.Millisecond {
			o := j.Decide(Facts{Now: now, Fed: now, LeaseEnd: 2 * contact, Kept: 2 * contact, Contact: contact, Timeout: time.Minute,
				DeviceTimeout: timing.DeviceTimeout, Runs: runs})
			lapsed := now >= contact+timing.ShortLease
			pets := now < contact+timing.ShortFeed(timing.DeviceTimeout) || lapsed && !runs
			if o.Kill != lapsed || now < o.PetUntil != pets {
				t.Fatalf("runs %v, %v after the contact: %+v", runs, now-contact, o)
			}
		}
	}
}

func TestShortLeaseEndsTheVMs(t *testing.T) {
	killed := make(chan struct{}, 1000)
	ring, d := &fakeRing{}, newFakeDevice(t)
	s := serveOn(t, filepath.Join(shortDir(t), "s"), func(*qemu) error { killed <- struct{}{}; return nil },
		func(o *Options) { o.OpenRing = func() (Ring, error) { return ring, nil } })
	fakeQEMU(t, "short", 0)
	leases, err := OpenLeases(filepath.Dir(s.socket))
	if err != nil {
		t.Fatal(err)
	}
	leases.SetWitness(Uptime() + time.Hour)
	c, _ := s.client(t)
	config := Config{VMs: []string{"short"}, Timeout: time.Hour, Device: d.path, DeviceTimeout: time.Second, RingLease: time.Second, Suspended: true}
	armed := Armed{Device: true, DeviceTimeout: time.Second}
	configure(t, c, config, armed)
	lapsed := timing.Short{Until: Uptime(), Written: Uptime() - timing.ShortLease}
	leases.SetShort(lapsed)
	await(t, "maintenance mode frees the node", func() bool { return leases.Short().Contact() == 0 })
	config.Suspended = false
	configure(t, c, config, armed)
	await(t, "the device counts as hardware", leases.Hardware)
	if len(killed) > 0 || !leases.LapsedAt().IsZero() {
		t.Fatal("the lease was enforced in maintenance mode")
	}
	leases.SetShort(lapsed)
	await(t, "the VM is killed", func() bool { return len(killed) > 0 })
	await(t, "the kill names the lapse", func() bool { kills := TakeKills(s.socket); return len(kills) == 1 && kills[0].Lapsed })
	if ago := time.Since(leases.LapsedAt()); ago < 0 || ago > time.Minute {
		t.Errorf("the lease was seen lapsed %v ago", ago)
	}
	ring.whole.Store(true)
	await(t, "the token frees the node", func() bool { return leases.Short().Contact() == 0 })
}
