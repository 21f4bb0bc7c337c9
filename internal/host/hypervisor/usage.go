package hypervisor

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

const (
	usageWindow = time.Second // interval between the two readings of the CPU times
	usageQuery  = "/usage"    // key that serializes the libvirt calls of Usage; see sizeQuery
)

// counters is one sample of the resource usage of a host and its running domains. CPU times are in nanoseconds.
type counters struct {
	at         time.Time
	busy, idle uint64
	memory     cluster.MiB
	guests     map[string]uint64
}

// Usage measures the load of this host and its running domains, which takes a second. It sends
// no command to QEMU, so a guest that hangs does not hold it up.
func (h *Host) Usage(ctx context.Context) (usage cluster.Usage, err error) {
	usage.Guests = map[string]cluster.Load{}
	conns := h.all()
	first := make([]counters, len(conns))
	for i, c := range conns {
		if first[i], err = query(ctx, c, usageQuery, readCounters); err != nil {
			return usage, err
		}
	}
	if err := wait.Sleep(ctx, usageWindow); err != nil {
		return usage, err
	}
	for i, c := range conns {
		before := first[i]
		after, err := query(ctx, c, usageQuery, readCounters)
		if err != nil {
			return usage, err
		}
		rate := func(from, to uint64) float64 { return float64(max(from, to)-from) / float64(after.at.Sub(before.at)) }
		usage.Load = cluster.Load{CPUs: rate(before.busy, after.busy), Memory: after.memory}
		for name, to := range after.guests {
			if from, ran := before.guests[name]; ran {
				usage.Guests[name] = cluster.Load{CPUs: rate(from, to), Memory: c.residentMemory(name)}
			}
		}
	}
	return usage, nil
}

// CPUTimes reads the counters from which Usage is calculated.
func (h *Host) CPUTimes(ctx context.Context) (cluster.CPUTimes, error) {
	times := cluster.CPUTimes{Guests: map[string]time.Duration{}}
	for _, c := range h.all() {
		r, err := query(ctx, c, usageQuery, readCounters)
		if err != nil {
			return times, err
		}
		if times.At.IsZero() || c.uri == h.uri {
			times.At, times.Busy, times.Idle = r.at, time.Duration(r.busy), time.Duration(r.idle)
		}
		for name, spent := range r.guests {
			times.Guests[name] = time.Duration(spent)
		}
	}
	return times, nil
}

func readCounters(_ context.Context, l *link) (r counters, err error) {
	r = counters{at: time.Now(), guests: map[string]uint64{}}
	cpu, err := l.GetCPUStats(int(libvirt.NODE_CPU_STATS_ALL_CPUS), 0)
	if err != nil {
		return r, err
	}
	memory, err := l.GetMemoryStats(libvirt.NODE_MEMORY_STATS_ALL_CELLS, 0)
	if err == nil {
		r.memory = cluster.MiB((memory.Total - min(memory.Total, memory.Free+memory.Buffers+memory.Cached)) >> 10)
	} else if ignore(err, libvirt.ERR_NO_SUPPORT) != nil { // not every driver has the figure
		return r, err
	}
	r.busy = cpu.Kernel + cpu.User // guest CPU time is included in user time
	r.idle = cpu.Idle + cpu.Iowait
	domains, err := l.ListAllDomains(libvirt.CONNECT_LIST_DOMAINS_ACTIVE)
	for i := range domains {
		name, _ := domains[i].GetName()
		if info, err := domains[i].GetInfo(); err == nil { // GetInfo fails if the domain has just stopped
			r.guests[name] = info.CpuTime
		}
		domains[i].Free()
	}
	return r, err
}

// residentMemory returns the resident size of a domain's QEMU, or 0. libvirt reports the same
// figure as "rss", but only after a command to QEMU.
func (c *conn) residentMemory(name string) cluster.MiB {
	if c.pidDir == "" {
		return 0
	}
	pid, _ := os.ReadFile(filepath.Join(c.pidDir, name+".pid"))
	statm, _ := os.ReadFile("/proc/" + strings.TrimSpace(string(pid)) + "/statm")
	var size, resident int64 // both are counted in pages
	fmt.Sscan(string(statm), &size, &resident)
	return cluster.MiB(resident * int64(os.Getpagesize()) >> 20)
}
