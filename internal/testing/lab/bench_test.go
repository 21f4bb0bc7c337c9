package lab

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

// The benchmarks here and in benchstatus_test.go produce the figures of docs/performance.md.

// samples holds a benchmark's measurements by unit.
type samples map[string][]float64

func (s samples) add(unit string, value float64) { s[unit] = append(s[unit], value) }

// report replaces ns/op, which would include the setup, with the median of each unit. It logs the ranges.
func (s samples) report(b *testing.B) {
	b.ReportMetric(0, "ns/op")
	var ranges []string
	for _, unit := range slices.Sorted(maps.Keys(s)) {
		values := s[unit]
		if slices.Sort(values); len(values) > 1 {
			ranges = append(ranges, fmt.Sprintf("%.4g to %.4g %s", values[0], values[len(values)-1], unit))
		}
		b.ReportMetric((values[(len(values)-1)/2]+values[len(values)/2])/2, unit)
	}
	if ranges != nil {
		b.Log(strings.Join(ranges, ", "))
	}
}

// benchCluster starts the example cluster with the recommended token and additional services.
func benchCluster(b *testing.B, hosts []*Host, services string) {
	text := strings.NewReplacer(`token="2000"`, `token="3000"`, `post_join_delay="6"`, `post_join_delay="300"`,
		` status_poll_interval="2"`, "", "</rm>", services+"</rm>").Replace(Article{Version: 1, Services: true}.Text(hosts))
	for _, h := range hosts {
		must(b, h.WriteFile(confFile, text, 0o640))
		must(b, h.Start(b.Context(), "cmand"))
	}
	awaitOutput(b, hosts[0], `rgmanager="1"`, len(hosts), "clustat", "-x")
}

// awaitOutput waits until the command prints text at least n times.
func awaitOutput(b testing.TB, h *Host, text string, n int, argv ...string) {
	b.Helper()
	eventually(b, 4*time.Minute, argv[0]+" prints "+text, func() string {
		out := try(b, h, argv...)
		if got := strings.Count(out.Stdout, text); got < n {
			return fmt.Sprintf("%d times; want %d: %s", got, n, out.Stderr)
		}
		return ""
	})
}

// awaitTick waits for the guest's next console line on the host.
func awaitTick(b *testing.B, w *Watch, h *Host) {
	b.Helper()
	since := time.Now()
	eventually(b, 3*time.Minute, "the guest runs on "+h.Name, func() string {
		if last := w.Last(); last.Host != h.Name || last.At.Before(since) {
			return "no console output"
		}
		return ""
	})
}

// benchGuest starts the guest as a cluster service on the host and waits until it has booted.
func benchGuest(b *testing.B, h *Host, g Guest) *Watch {
	w := h.lab.Watch(g.Name)
	must(b, h.Define(b.Context(), g))
	run(b, h, "clusvcadm", "-e", "vm:"+g.Name, "-m", h.ClusterName())
	awaitTick(b, w, h)
	return w
}
