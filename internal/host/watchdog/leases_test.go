package watchdog

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"fangnetz/internal/sys/wait"
)

func TestDecideLeases(t *testing.T) {
	const s, w = time.Second, 9 * time.Second
	j := judge{timeout: time.Minute}
	for i, step := range []struct {
		now, end time.Duration
		seen     scanResult
		want     leaseVerdict
	}{
		{10 * s, 20 * s, scanResult{9 * s, true}, leaseVerdict{petUntil: 20 * s}},
		{20 * s, 20 * s, scanResult{19 * s, false}, leaseVerdict{lapsed: true}}, // the scan predates the expiry
		{21 * s, 20 * s, scanResult{20 * s, false}, leaseVerdict{petUntil: 25 * s, lapsed: true}},
		{25 * s, 20 * s, scanResult{20 * s, false}, leaseVerdict{lapsed: true}}, // the scanner hangs
		{30 * s, 20 * s, scanResult{29 * s, true}, leaseVerdict{lapsed: true}},
		{31 * s, 20 * s, scanResult{30 * s, true}, leaseVerdict{lapsed: true, reboot: true}},
		{32 * s, 40 * s, scanResult{31 * s, true}, leaseVerdict{petUntil: 40 * s}},
		{40 * s, 40 * s, scanResult{39 * s, true}, leaseVerdict{lapsed: true}},
	} {
		if got := j.decideLeases(step.now, step.end, w, step.seen); got != step.want {
			t.Errorf("step %d: %+v; want %+v", i, got, step.want)
		}
	}
}

// fakeRing is a corosync whose membership has the peer while `whole` is set.
type fakeRing struct{ whole atomic.Bool }

func (r *fakeRing) Confirm(ctx context.Context) (bool, error) { return r.whole.Load(), ctx.Err() }
func (r *fakeRing) Close()                                    {}

func (r *fakeRing) AwaitChange(ctx context.Context, timeout time.Duration) error {
	return wait.Sleep(ctx, timeout)
}

// The node feeds the watchdog throughout, as a cmand does that has not noticed its isolation.
func TestLeasesEndTheVMs(t *testing.T) {
	killed := make(chan time.Duration, 1000)
	ring, d := &fakeRing{}, newFakeDevice(t)
	s := serveOn(t, filepath.Join(shortDir(t), "s"), func(*qemu) error { killed <- Uptime(); return nil },
		func(o *Options) { o.OpenRing = func() (Ring, error) { return ring, nil } })
	fakeQEMU(t, "leased", 0)
	leases, err := OpenLeases(filepath.Dir(s.socket))
	if err != nil {
		t.Fatal(err)
	}
	enforced := func() bool { lease, _ := leases.Enforced(); return lease != 0 }
	c, _ := s.client(t)
	config := Config{VMs: []string{"leased"}, Timeout: time.Hour, Device: d.path, DeviceTimeout: time.Second, RingLease: time.Second}
	armed := Armed{Device: true, DeviceTimeout: time.Second}
	configure(t, c, config, armed)
	pets := d.count()
	await(t, "the device is fed", func() bool { return d.count() > pets+1 })
	if enforced() || len(killed) > 0 {
		t.Fatal("the leases are enforced before one was valid")
	}

	leases.SetWitness(Uptime() + time.Hour)
	await(t, "the leases are enforced", enforced)
	config.Suspended = true
	configure(t, c, config, armed)
	await(t, "maintenance mode ends that", func() bool { return !enforced() })
	config.Suspended = false
	configure(t, c, config, armed)
	await(t, "the leases are enforced again", enforced)

	ring.whole.Store(true)
	await(t, "the ring lease is renewed", func() bool { return leases.page.ring.Load() != 0 })
	ring.whole.Store(false)
	end := Uptime() + 2*time.Second
	leases.SetWitness(end)
	if at := <-killed; at < end {
		t.Errorf("the VM was killed %v before the lease ended", end-at)
	}
	<-s.reboots // the VM ignores the kill
	if !s.logged.has("lost both its peer and the witness") {
		t.Error("the log does not say why")
	}
}

func TestLeasesOfAnotherFormat(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "leases"), []byte{2, 0, 0, 0, 0, 0, 0, 2}, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenLeases(dir); err == nil || !strings.Contains(err.Error(), "expected 1") {
		t.Errorf("OpenLeases = %v", err)
	}
}
