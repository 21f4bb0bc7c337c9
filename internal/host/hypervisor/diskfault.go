package hypervisor

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
)

// QEMU shows the failure of a disk in one of these ways:
//
//   - With error_policy "stop", it pauses the guest; see runningHealth.
//   - With "report", "ignore" and the default "enospace", it only sends an event.
//   - A request that hangs causes no event, and QEMU counts only completed requests. With io='threads', the
//     default, a thread sleeps in that request.
//   - Requests to a network disk, or with io='native' or 'io_uring', are hidden. A command that drains the disk
//     returns at once unless one of them hangs, in which case it blocks the monitor.

const (
	// errorTime is how long a disk must have had no error before a completed request shows that it works.
	errorTime = 30 * time.Second
	// errorMemory is how long an error waits for a probe to fail. It exceeds the interval between the checks of a
	// VM's files.
	errorMemory = 15 * time.Minute
	// stallTime is how long QEMU's monitor must have been busy to count as blocked.
	stallTime = 5 * time.Second
	// activeTime is how long a completed request shows that a guest works.
	activeTime = time.Minute
	// maxDrains limits the libvirtd workers that blocked drains occupy.
	maxDrains = 4
	// noLimit is the highest rate that QEMU accepts, in bytes per second.
	noLimit = 1e15
	// everyDisk stands for the device alias in an error whose disk is not known.
	everyDisk = ""
)

// diskWatch holds what is known about the disk requests of the running VMs. The zero value is ready for use.
type diskWatch struct {
	mu      sync.Mutex
	errors  map[string]map[string]time.Time // by VM name and device alias: the latest error
	samples map[string]diskSample           // by VM name
	drains  chan struct{}
}

// diskSample is the result of one look at a VM's disk requests.
type diskSample struct {
	threads []blockedThread // the ones that were blocked first, for as long as any of them is
	stalled bool            // they have been blocked for more than one sample
	disks   []diskCount     // nil if libvirt did not answer
	silent  []string        // targets of the hidden disks that have completed nothing since they became silent
	blocked bool            // QEMU's monitor
	counted time.Time       // when `disks` was read
	worked  time.Time       // the guest has completed a request after this time
}

// stillBlocked returns the threads that wait for the same request as in the previous sample.
func (s diskSample) stillBlocked(before diskSample) (still []blockedThread) {
	standsStill := s.disks == nil || slices.ContainsFunc(s.disks, func(d diskCount) bool { return slices.Contains(before.disks, d) })
	for _, t := range before.threads {
		if slices.Contains(s.threads, t) {
			still = append(still, t)
		} else if before.stalled && standsStill && slices.Contains(s.threads, t.wokenOnce()) {
			still = append(still, t.wokenOnce())
		}
	}
	return still
}

// diskCount is the number of requests that a disk has completed.
type diskCount struct {
	target, alias string
	hidden        bool // its outstanding requests show only in a drain
	completed     int64
}

// noteError records an I/O error that has not paused the guest. Full storage is no fault of the node.
func (w *diskWatch) noteError(name string, e *libvirt.DomainEventIOErrorReason, now time.Time) {
	if e.Action == libvirt.DOMAIN_EVENT_IO_ERROR_PAUSE || e.Reason == "enospc" {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.errorsOf(name)[e.DevAlias] = now
}

// errorsOf returns the errors of a VM. The caller holds w.mu.
func (w *diskWatch) errorsOf(name string) map[string]time.Time {
	if w.errors == nil {
		w.errors, w.samples = map[string]map[string]time.Time{}, map[string]diskSample{}
	}
	if w.errors[name] == nil {
		w.errors[name] = map[string]time.Time{}
	}
	return w.errors[name]
}

// forget drops what is known about a QEMU that has ended.
func (w *diskWatch) forget(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.errors, name)
	delete(w.samples, name)
}

// DiskFault reports whether the disk requests of a running guest fail or hang. It compares with its previous call
// for the VM, so the caller must repeat it every few seconds. The fault is empty if nothing shows one.
func (h *Host) DiskFault(ctx context.Context, name string, q cluster.DiskQuery) (_ cluster.Fault, detail string) {
	c := h.at(name)[0]
	s := diskSample{threads: c.blockedThreads(name), blocked: monitorBlocked(ctx, c, name)}
	if !s.blocked {
		s.disks, _ = queryWithin(ctx, c.monitor, h.limits.monitor, name, withDomain(name, countRequests)) // an error shows nothing
	}
	fault, detail, silent := h.disks.judge(name, s, q.Reported, time.Now())
	if fault != cluster.FaultSilent || !q.Drain {
		return fault, detail
	}
	if h.drain(ctx, c, name, silent) == nil {
		h.disks.endSilence(name)
		return "", ""
	}
	if monitorBlocked(ctx, c, name) {
		return cluster.FaultStalled, stalledDetail
	}
	return fault, detail
}

const stalledDetail = "running, but its disk requests do not complete"

// judge compares a sample with the previous one, and stores it. `reported` is the fault that the cluster knows,
// which outlasts a restart of cmand.
func (w *diskWatch) judge(name string, s diskSample, reported cluster.Fault, now time.Time) (_ cluster.Fault, detail string, silent []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	errors := w.errorsOf(name)
	before, sampled := w.samples[name]
	if !sampled && reported == cluster.FaultErrors && len(errors) == 0 {
		errors[everyDisk] = now
	}
	still := s.stillBlocked(before)
	worked := map[string]bool{}
	for _, d := range s.disks {
		i := slices.IndexFunc(before.disks, func(o diskCount) bool { return o.target == d.target })
		switch {
		case i < 0:
		case d.completed != before.disks[i].completed:
			worked[d.alias], worked[everyDisk] = true, true
		case d.hidden && (len(before.silent) == 0 || slices.Contains(before.silent, d.target)):
			s.silent = append(s.silent, d.target)
		}
	}
	maps.DeleteFunc(errors, func(alias string, at time.Time) bool {
		outdated := now.Sub(at) > errorMemory && reported != cluster.FaultErrors
		return outdated || worked[alias] && now.Sub(at) > errorTime
	})
	if s.stalled = len(still) > 0; s.stalled {
		s.threads = still
	}
	if s.counted, s.worked = now, before.worked; worked[everyDisk] {
		s.worked = before.counted
	}
	if s.disks == nil { // a busy monitor interrupts no observation
		s.disks, s.silent, s.counted = before.disks, before.silent, before.counted
	}
	w.samples[name] = s
	switch {
	case len(still) > 0 || s.blocked:
		return cluster.FaultStalled, stalledDetail, nil
	case len(errors) > 0:
		return cluster.FaultErrors, "running, but its disk requests fail", nil
	case len(s.silent) > 0:
		return cluster.FaultSilent, "running, but idle or stalled on disk " + strings.Join(s.silent, ", "), s.silent
	}
	return "", "", nil
}

// DisksActive reports whether the latest calls of DiskFault have seen the guest complete a request.
func (h *Host) DisksActive(name string) bool { return h.disks.active(name, time.Now()) }

func (w *diskWatch) active(name string, now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return now.Sub(w.samples[name].worked) < activeTime
}

func (w *diskWatch) endSilence(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s, ok := w.samples[name]; ok {
		s.silent = nil
		w.samples[name] = s
	}
}

// monitorBlocked reports whether QEMU has left a command of libvirtd unanswered for stallTime.
func monitorBlocked(ctx context.Context, c *conn, name string) bool {
	info, err := queryWithin(ctx, c, c.limits.monitor, name, withDomain(name, func(d *libvirt.Domain) (*libvirt.DomainControlInfo, error) {
		return d.GetControlInfo(0)
	}))
	return err == nil && info.State == libvirt.DOMAIN_CONTROL_OCCUPIED && time.Duration(info.StateTime)*time.Millisecond >= stallTime
}

// countRequests reads QEMU's counters, which involves no access to the storage. GetDiskErrors and GetBlockInfo
// would make QEMU examine the files, and freeze an idle guest whose storage hangs.
func countRequests(d *libvirt.Domain) (counts []diskCount, err error) {
	if err := requireIdleMonitor(d); err != nil {
		return nil, err
	}
	live, err := d.GetXMLDesc(0)
	if err != nil {
		return nil, err
	}
	for _, disk := range domxml.QueuesOf(live) {
		stats, err := d.BlockStats(disk.Target.Dev)
		if err != nil {
			continue // a vhost-user disk has no counters
		}
		// A drain would remove the disk's I/O limits.
		limited := disk.Limits != nil && disk.Limits.BytesPerSecond != noLimit
		counts = append(counts, diskCount{disk.Target.Dev, disk.Alias.Name, disk.Asynchronous() && !limited, stats.RdReq + stats.WrReq})
	}
	return counts, nil
}

// drain returns nil when QEMU has completed the outstanding requests of some disks. It sets an I/O limit that cannot
// be reached and removes it, because that is the only libvirt call that drains a disk without accessing its storage.
func (h *Host) drain(ctx context.Context, c *conn, name string, targets []string) error {
	h.disks.mu.Lock()
	if h.disks.drains == nil {
		h.disks.drains = make(chan struct{}, maxDrains)
	}
	own := &conn{uri: c.uri, limits: c.limits, calls: h.disks.drains}
	h.disks.mu.Unlock()
	defer own.Close()
	return act(ctx, own, stallTime+time.Second, name, func(d *libvirt.Domain) error {
		if err := requireIdleMonitor(d); err != nil {
			return err
		}
		for _, target := range targets {
			for _, rate := range []uint64{noLimit, 0} {
				limit := &libvirt.DomainBlockIoTuneParameters{TotalBytesSecSet: true, TotalBytesSec: rate}
				if err := d.SetBlockIoTune(target, limit, libvirt.DOMAIN_AFFECT_LIVE); err != nil {
					return err
				}
			}
		}
		return nil
	})
}
