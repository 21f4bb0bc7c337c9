package daemon

import (
	"context"
	"maps"
	"time"

	"fangnetz/internal/core/balance"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

// CPUMeter reads the CPU counters of this node and its domains. Package hypervisor implements it.
type CPUMeter interface {
	CPUTimes(ctx context.Context) (cluster.CPUTimes, error)
}

const (
	loadRetry   = 10 * time.Second // interval of the attempts to get a first reading
	loadTimeout = 20 * time.Second // a busy host answers slowly, and its figures matter most
)

// monitorLoad multicasts this node's load once a minute while the cluster wants it, until ctx ends.
func (d *Daemon) monitorLoad(ctx context.Context) {
	var before cluster.CPUTimes
	for pause := loadRetry; wait.Sleep(ctx, pause) == nil; {
		after, ok := d.readCPUTimes(ctx)
		if pause = loadRetry; !ok {
			continue
		}
		if sample := sampleBetween(before, after); sample.Valid() {
			d.runOnLoop(ctx, func() []local.Effect { return d.reportLoad(sample) })
		}
		before, pause = after, balance.Interval
	}
}

// readCPUTimes logs no error, because the status checks report that libvirt is down.
func (d *Daemon) readCPUTimes(ctx context.Context) (times cluster.CPUTimes, ok bool) {
	wanted := false
	if !d.query(ctx, func() { wanted = d.core.WantsLoad() }) || !wanted {
		return times, false
	}
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	times, err := d.o.CPUMeter.CPUTimes(ctx)
	return times, err == nil
}

// reportLoad runs on the event loop.
func (d *Daemon) reportLoad(sample balance.Sample) []local.Effect {
	if !d.core.WantsLoad() {
		return nil
	}
	maps.DeleteFunc(sample.VMs, func(name string, _ balance.Use) bool {
		r, _ := d.core.Manager().Ownership(name)
		return r.Owner != d.self
	})
	sample.Trim()
	return d.core.Multicast(time.Now(), rgmanager.LoadSampled{Node: d.self, Sample: sample})
}

// sampleBetween returns the mean use between two readings. The sample is not valid if they are too far apart, or if
// the host's counters have gone back.
func sampleBetween(before, after cluster.CPUTimes) (s balance.Sample) {
	elapsed := after.At.Sub(before.At)
	if elapsed <= 0 || elapsed > balance.MaxAge {
		return s
	}
	use := func(spent time.Duration) balance.Use {
		return balance.Use(float64(balance.CPU) * spent.Seconds() / elapsed.Seconds())
	}
	s.Used, s.VMs = use(after.Busy-before.Busy), map[string]balance.Use{}
	s.Capacity = s.Used + max(0, use(after.Idle-before.Idle)) // the kernel's count of I/O waits can decrease
	for name, spent := range after.Guests {
		if earlier, ran := before.Guests[name]; ran && spent >= earlier { // a restart resets the counter
			s.VMs["vm:"+name] = use(spent - earlier)
		}
	}
	return s
}
