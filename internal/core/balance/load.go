// Package balance decides which live migration relieves a busy node. It does not try to make loads equal.
//
// The rule is cautious on both sides: on its source, a VM counts with the least that it has recently used, and a
// target counts with the most. A short burst therefore moves nothing, and a short lull attracts nothing.
//
// All figures are integers, so that replicas on different architectures agree.
package balance

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Use is an amount of CPU time per unit of time.
type Use int64

// CPU is the Use of one fully busy CPU.
const CPU Use = 1_000_000

// CPUs returns the number of busy CPUs, for display.
func (u Use) CPUs() float64 { return float64(u/1000) / 1000 }

const (
	// Interval is the time that one Sample covers.
	Interval = time.Minute
	// MaxAge is the age after which the figures of a node are ignored.
	MaxAge = 3 * Interval
	// BusySamples is the number of consecutive samples above the threshold that make a node busy.
	BusySamples = 3
	// MaxVMs limits the size of a Sample.
	MaxVMs = 256

	shortSamples = 5
	longSamples  = 60
	maxCapacity  = 1 << 16 * CPU // prevents overflows
)

// Sample is the CPU use of a node and its VMs during one Interval.
type Sample struct {
	Capacity, Used Use
	// VMs is keyed by service name. It omits the VMs that did not run for the whole interval.
	VMs map[string]Use `json:",omitempty"`
}

// Trim keeps the MaxVMs busiest VMs.
func (s Sample) Trim() {
	names := slices.SortedFunc(maps.Keys(s.VMs), func(a, b string) int { return cmp.Or(cmp.Compare(s.VMs[b], s.VMs[a]), cmp.Compare(a, b)) })
	for _, name := range names[min(len(names), MaxVMs):] {
		delete(s.VMs, name)
	}
}

// Valid reports whether the node's own figures are possible.
func (s Sample) Valid() bool {
	return s.Capacity >= CPU/100 && s.Capacity <= maxCapacity && s.Used >= 0 && s.Used <= s.Capacity
}

// Of returns the use of a VM. A VM that may have been trimmed counts as idle, and its use as that of the node itself.
func (s Sample) Of(name string) (use Use, known bool) {
	use, known = s.VMs[name]
	return min(max(use, 0), s.Capacity), known || len(s.VMs) >= MaxVMs
}

// Figure holds the latest use, and its running means over about five minutes and an hour.
type Figure struct {
	Last, Short, Long Use
	Samples           int // stops at longSamples
}

// Add includes the use during the next interval.
func (f *Figure) Add(u Use) {
	f.Last, f.Samples = u, min(f.Samples+1, longSamples)
	f.Short += (u - f.Short) / Use(min(f.Samples, shortSamples))
	f.Long += (u - f.Long) / Use(f.Samples)
}

func (f Figure) plus(o Figure) Figure {
	return Figure{Last: f.Last + o.Last, Short: f.Short + o.Short, Long: f.Long + o.Long}
}

func (f Figure) low() Use  { return min(f.Last, f.Short) }
func (f Figure) high() Use { return max(f.Last, f.Short, f.Long) }

// Host holds what the samples of one node have shown.
type Host struct {
	Capacity, Used Use
	// Other is the use of everything but the cluster's VMs, such as unmanaged guests and backups.
	Other Figure
	// Above counts the consecutive samples above the threshold, up to BusySamples.
	Above int
}

// Add includes a valid sample, of which the cluster's VMs explain the part `byVMs`. The threshold is a percentage.
func (h *Host) Add(s Sample, byVMs Use, threshold int) {
	h.Capacity, h.Used = s.Capacity, s.Used
	h.Other.Add(max(0, s.Used-byVMs))
	if h.Above = min(h.Above+1, BusySamples); h.Load() <= Share(threshold)*Percent {
		h.Above = 0
	}
}

// Busy reports whether the node has stayed above the threshold.
func (h Host) Busy() bool { return h.Above >= BusySamples }

// Load returns the share of the node's CPUs that was in use during the latest interval.
func (h Host) Load() Share { return h.share(h.Used) }

func (h Host) share(u Use) Share { return Share(u) * 100 * Percent / Share(max(1, h.Capacity)) }

// Share is a part of a node's CPUs.
type Share int64

// Percent is one hundredth of a node's CPUs.
const Percent Share = 100

// Percents returns the share as a whole percentage.
func (s Share) Percents() int { return int((s + Percent/2) / Percent) }
