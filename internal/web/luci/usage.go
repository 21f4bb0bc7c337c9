package luci

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/wait"
)

const (
	usageInterval = 10 * time.Second
	usageMaxAge   = 3 * usageInterval // older figures are not shown
)

// measurement is the latest CPU and memory use of the nodes.
type measurement struct {
	at    time.Time
	nodes map[cluster.NodeID]cluster.Usage
	err   error
}

// withUsage returns the latest cluster status with the latest measured load, and requests a new measurement.
// No page waits for that. When it arrives, the open pages reload and thereby request the next one.
func (f *feed) withUsage(ctx context.Context) picture {
	wait.Wake(f.usageWanted)
	p, _ := f.now(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.usage.at) < usageMaxAge {
		p.usage = f.usage
	}
	return p
}

// followUsage measures the load periodically, for as long as pages request it.
func (f *feed) followUsage(ctx context.Context) {
	for {
		select {
		case <-f.usageWanted:
		case <-ctx.Done():
			return
		}
		all, err := f.cmand.Usage(ctx)
		m := measurement{time.Now(), map[cluster.NodeID]cluster.Usage{}, err}
		for _, u := range all {
			m.nodes[u.Node] = u
		}
		f.set(func() { f.usage = m })
		wait.Sleep(ctx, usageInterval)
	}
}

// use holds the formatted CPU and memory load of a VM or node, relative to its number of CPUs and its memory
// size. Without a measurement, it holds only those totals.
type use struct {
	CPU, Memory string
	Measured    bool

	// The figures of the text, for sorting.
	percent float64
	used    cluster.MiB
	size    cluster.Size
}

func useOf(load cluster.Load, measured bool, size cluster.Size, cpu string) use {
	u := use{Measured: measured, size: size}
	if size.CPUs > 0 {
		u.CPU, u.Memory = count(size.CPUs, cpu), size.Memory.String()
	}
	if measured && size.CPUs > 0 {
		// The kernel counts CPU time in ticks, and QEMU has more threads than vCPUs, so the load can exceed the size.
		u.percent = math.Round(min(100, 100*load.CPUs/float64(size.CPUs)))
		u.CPU = fmt.Sprintf("%.0f%% of %s", u.percent, u.CPU)
		if load.Memory > 0 {
			// The resident size includes QEMU's own memory.
			u.used = min(load.Memory, size.Memory)
			u.Memory = u.used.String() + " of " + u.Memory
		}
	}
	return u
}

// guestUse returns the total load of the named VMs on a node.
func (p picture) guestUse(node cluster.NodeID, size cluster.Size, domains ...string) use {
	var sum cluster.Load
	measured := false
	for _, name := range domains {
		if load, ok := p.usage.nodes[node].Guests[name]; ok {
			sum, measured = cluster.Load{CPUs: sum.CPUs + load.CPUs, Memory: sum.Memory + load.Memory}, true
		}
	}
	return useOf(sum, measured, size, "vCPU")
}

// UseOf returns the load of the VMs in a service.
func (p picture) UseOf(s cluster.Service) use { return p.guestUse(s.Owner, s.Size, s.Domains()...) }

// NodeUse describes the load of a node, or why it is unknown.
func (p picture) NodeUse(m cluster.Member) string {
	u, asked := p.usage.nodes[m.ID]
	switch {
	case !m.Manager:
		return ""
	case p.usage.err != nil:
		return "Usage is unknown: " + explain(p.usage.err)
	case u.Problem != "":
		return "Usage is unknown: " + u.Problem
	case !asked || m.Capacity == nil:
		return "Measuring the usage…"
	}
	node := useOf(u.Load, true, m.Capacity.Host, "CPU")
	return "In use: " + node.CPU + ", " + node.Memory + " installed"
}

// LoadOf returns the balancer's figures for a node, or nil.
func (p picture) LoadOf(node string) *cluster.NodeLoad {
	if b := p.Status.Balance; b != nil {
		if i := slices.IndexFunc(b.Nodes, func(n cluster.NodeLoad) bool { return n.Node == node }); i >= 0 {
			return &b.Nodes[i]
		}
	}
	return nil
}

// CPUsOf returns the balancer's figure for a VM, or "".
func (p picture) CPUsOf(service string) string {
	if b := p.Status.Balance; b != nil {
		if cpus, measured := b.VMs[service]; measured {
			return fmt.Sprintf("%.2f", cpus)
		}
	}
	return ""
}
