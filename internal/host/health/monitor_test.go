package health

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

var (
	images  = cluster.Need{Kind: cluster.NeedMount, Name: "/images"}
	spare   = cluster.Need{Kind: cluster.NeedMount, Name: "/spare"}
	libvirt = cluster.Need{Kind: cluster.NeedLibvirt}
	system  = cluster.Need{Kind: cluster.NeedSystemDisk}
)

// host is a node and its cluster. vm:0 has its disk on /spare, and all other VMs on /images.
type host struct {
	*Monitor
	t *testing.T

	mu      sync.Mutex
	conf    *conf.Config
	state   map[cluster.Need]cluster.Severity
	found   map[string]readiness.Problems // what the check finds
	probes  map[cluster.Need]int
	checked map[string]int
	skipped []cluster.Need // the last request's Hung
	reports []cluster.NodeHealth
	log     strings.Builder
	moved   bool // all disks are on /spare
}

func withHost(t *testing.T, vms int, prepare, test func(*host)) {
	synctest.Test(t, func(t *testing.T) {
		h := &host{t: t, state: map[cluster.Need]cluster.Severity{}, found: map[string]readiness.Problems{},
			probes: map[cluster.Need]int{}, checked: map[string]int{}, reports: make([]cluster.NodeHealth, 1)}
		h.Monitor = New(Options{Node: 1, Cluster: h, Prober: &Local{CheckVMs: h.checkVMs, ProbeTarget: h.probeTarget},
			HostTargets: []readiness.Target{{Need: libvirt}, {Need: system}}, Log: slog.New(slog.NewTextHandler(&h.log, nil))})
		h.configureVMs(vms)
		if prepare != nil {
			prepare(h)
		}
		go h.Run(h.t.Context())
		synctest.Wait()
		test(h)
		h.do(func() { clear(h.state) })
		h.stop()
		time.Sleep(time.Second)
	})
}

func (h *host) do(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
}

func (h *host) set(n cluster.Need, s cluster.Severity) { h.do(func() { h.state[n] = s }) }

func (h *host) finds(service string, ps ...readiness.Problem) { h.do(func() { h.found[service] = ps }) }

func (h *host) configureVMs(n int) {
	text := `<cluster name="c" config_version="1"><clusternodes><clusternode name="n" nodeid="1"/></clusternodes>
<fencedevices><fencedevice name="f" agent="fence_x" passwd="topsecret"/></fencedevices><rm>`
	for i := range n {
		text += fmt.Sprintf(`<vm name="%d"/>`, i)
	}
	doc, err := conf.Parse("cluster.conf", []byte(text+"</rm></cluster>"))
	if err != nil {
		h.t.Fatal(err)
	}
	h.do(func() { h.conf, _ = doc.Config() })
	h.RecheckAll()
}

func (h *host) ActiveConfig(context.Context) (c *conf.Config, _ error) {
	h.do(func() { c = h.conf })
	return c, nil
}

func (h *host) SubmitHealth(_ context.Context, r cluster.NodeHealth) {
	h.do(func() {
		if !r.Equal(h.reports[len(h.reports)-1]) {
			h.reports = append(h.reports, r)
		}
	})
}

func (h *host) checkVMs(_ context.Context, req readiness.Request) readiness.Report {
	r := readiness.Report{Problems: map[string]readiness.Problems{}, Uses: map[string][]readiness.Target{}}
	h.do(func() {
		h.skipped = req.Hung
		for _, svc := range req.VMs {
			name, mount := svc.FullName(), images
			if svc.Name == "0" || h.moved {
				mount = spare
			}
			h.checked[name]++
			r.Problems[name], r.Uses[name] = h.found[name], []readiness.Target{{Need: mount, Path: mount.Name + "/" + svc.Name}}
		}
	})
	return r
}

func (h *host) probeTarget(_ context.Context, t readiness.Target) *readiness.Problem {
	h.do(func() { h.probes[t.Need]++ })
	for ; ; time.Sleep(100 * time.Millisecond) {
		var s cluster.Severity
		h.do(func() { s = h.state[t.Need] })
		if s == "" {
			return nil
		} else if s != cluster.Hung {
			return &readiness.Problem{Need: t.Need, Severity: s, Text: "error at " + time.Now().String()}
		}
	}
}

func (h *host) replicated() (r cluster.NodeHealth) {
	h.do(func() { r = h.reports[len(h.reports)-1] })
	return r
}

// after checks the replicated problems after some time.
func (h *host) after(d time.Duration, want string) {
	h.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	var got []string
	for _, p := range h.replicated().Problems {
		got = append(got, fmt.Sprint(describe(p.Need), " ", p.Severity, " ", p.Services))
	}
	if got := strings.Join(got, "; "); got != want {
		h.t.Fatalf("problems = %q; want %q", got, want)
	}
}

func (h *host) counts(what string, count func() int, want int) {
	h.t.Helper()
	synctest.Wait()
	var got int
	if h.do(func() { got = count() }); got != want {
		h.t.Errorf("%d %s; want %d", got, what, want)
	}
}

func (h *host) submitted(want int) {
	h.t.Helper()
	h.counts("reports", func() int { return len(h.reports) - 1 }, want)
}

func TestThousandVMsCostOneProbe(t *testing.T) {
	withHost(t, 1001, nil, func(h *host) {
		h.after(15*time.Minute+time.Second, "")
		h.counts("probes", func() int { return h.probes[images] }, 91)
		h.counts("checks of a VM", func() int { return h.checked["vm:999"] }, 2)
		h.submitted(0)
		h.set(images, cluster.Failing)
		time.Sleep(time.Hour)
		h.submitted(1) // although the text of each probe differs
		if ps := h.replicated().Problems; len(ps) != 1 || len(ps[0].Services) != 1000 || !slices.IsSorted(ps[0].Services) {
			t.Errorf("problems = %.200v; want one with 1000 sorted services", ps)
		}
		h.counts("log lines", func() int { return strings.Count(h.log.String(), "\n") }, 1)
	})
}

func TestDamping(t *testing.T) {
	withHost(t, 3, nil, func(h *host) {
		time.Sleep(9 * time.Second)
		h.set(images, cluster.Failing)
		time.Sleep(2 * time.Second)
		h.counts("probes", func() int { return h.probes[images] }, 2)
		h.set(images, "")
		h.after(time.Minute, "")
		h.submitted(0)

		const failing = "mount /images failing [vm:1 vm:2]"
		h.set(images, cluster.Failing)
		h.after(12*time.Second, failing)
		h.set(images, cluster.Unknown)
		h.after(time.Minute, failing)
		h.set(images, "")
		h.after(7*time.Second, "")
		h.after(checkDelay, "")
		h.counts("checks of a VM on the mount", func() int { return h.checked["vm:1"] }, 5) // first, two suspicions, failure, recovery
		h.counts("checks of another VM", func() int { return h.checked["vm:0"] }, 1)
	})
}

// The administrator moves the disks to other storage, and removes the old one.
func TestNeedIsDerivedAgain(t *testing.T) {
	for severity, reports := range map[cluster.Severity]int{cluster.Failing: 0, cluster.Hung: 2} {
		withHost(t, 2, nil, func(h *host) {
			h.do(func() { h.moved = true })
			h.set(images, severity)
			h.after(probeInterval+probeTimeout+checkDelay, "")
			h.submitted(reports)
		})
	}
}

func TestHang(t *testing.T) {
	withHost(t, 2, nil, func(h *host) {
		h.set(images, cluster.Hung)
		h.after(probeInterval+probeTimeout-time.Second, "")
		h.after(time.Second, "mount /images hung [vm:1]")
		h.after(time.Hour, "mount /images hung [vm:1]")
		h.counts("probes", func() int { return h.probes[images] }, 2)
		h.counts("needs that the check skips", func() int { return len(h.skipped) }, 1)
		h.set(images, "")
		h.after(8*time.Second, "")
	})
}

func TestNeedsOfTheNode(t *testing.T) {
	withHost(t, 0, func(h *host) { h.set(libvirt, cluster.Failing); h.set(system, cluster.Failing) }, func(h *host) {
		h.after(0, "system disk failing []")
		h.configureVMs(1)
		h.after(3*time.Second, "libvirt failing []; system disk failing []")
		h.configureVMs(0)
		h.after(3*time.Second, "system disk failing []")
		h.after(time.Minute, "system disk failing []")
		h.counts("probes of a mount that is no longer used", func() int { return h.probes[spare] }, 1)
	})
}

func TestCheckResults(t *testing.T) {
	bridge := readiness.Problem{Need: cluster.Need{Kind: "bridge", Name: "br0"}, Severity: cluster.Blocker, Text: "topsecret \xff" + strings.Repeat("x", 999)}
	withHost(t, 3, nil, func(h *host) {
		h.finds("vm:1", bridge, readiness.Problem{Need: images, Severity: cluster.Caution})
		h.finds("vm:2", bridge)
		h.Recheck("vm:1")
		h.after(3*time.Second, "bridge br0 blocker [vm:1]")
		const both = "bridge br0 blocker [vm:1 vm:2]"
		h.after(checkInterval, both)
		if text := h.replicated().Problems[0].Text; len(text) > maxText+3 || strings.Contains(text, "topsecret") || strings.Contains(text, "\xff") {
			t.Errorf("text = %q", text)
		}
		h.finds("vm:1", readiness.Problem{Need: libvirt, Severity: cluster.Unknown})
		h.finds("vm:2", readiness.Problem{Need: bridge.Need, Severity: cluster.Unknown})
		h.after(5*time.Minute, both)
		h.finds("vm:2", readiness.Problem{Need: cluster.Need{Kind: "other"}, Severity: cluster.Unknown})
		h.after(65*time.Second, "bridge br0 blocker [vm:1]")
	})
}

func TestFaultOfOneFile(t *testing.T) {
	withHost(t, 2, nil, func(h *host) {
		broken := readiness.Problem{Need: images, Severity: cluster.Failing}
		h.finds("vm:1", broken)
		h.Recheck("vm:1")
		h.after(3*time.Second, "")
		h.finds("vm:1")
		h.after(time.Minute, "")
		h.submitted(0)
		h.finds("vm:1", broken)
		h.Recheck("vm:1")
		h.after(5*time.Second, "mount /images failing [vm:1]")
		h.finds("vm:1")
		h.after(12*time.Second, "")
	})
}

func TestGate(t *testing.T) {
	withHost(t, 9, nil, func(h *host) {
		gate := func(service string, hung bool, takes time.Duration) {
			began := time.Now()
			if p := h.Gate(h.t.Context(), service); (p != nil) != hung || time.Since(began) != takes {
				t.Errorf("Gate(%s) = %v after %v; want hung = %v after %v", service, p, time.Since(began), hung, takes)
			}
		}
		h.set(spare, cluster.Failing)
		gate("vm:0", false, 0)
		gate("service:web", false, 0)
		h.set(spare, "")
		h.set(images, cluster.Hung)
		h.configureVMs(10) // vm:9 has not been checked yet
		var wg sync.WaitGroup
		for i := 1; i <= 9; i++ {
			wg.Go(func() { gate(fmt.Sprint("vm:", i), true, gateTimeout) })
		}
		gate("vm:0", false, 0)
		wg.Wait()
		h.after(0, "mount /images hung [vm:1 vm:2 vm:3 vm:4 vm:5 vm:6 vm:7 vm:8 vm:9]")
		h.counts("probes", func() int { return h.probes[images] }, 2)
		gate("vm:1", true, 0)
		h.set(images, "")
		h.after(3*time.Second, "")
		gate("vm:1", false, 0)
	})
}

func TestAwaitFirstWaitsBriefly(t *testing.T) {
	withHost(t, 2, func(h *host) { h.set(images, cluster.Hung); h.set(spare, cluster.Failing) }, func(h *host) {
		began := time.Now()
		h.SetReplicas(h.t.Context(), nil)
		h.AwaitFirst(h.t.Context())
		if r := h.replicated(); len(r.Problems) != 1 || time.Since(began) != firstRoundWait {
			t.Errorf("problems = %v after %v", r, time.Since(began))
		}
	})
}

func TestCheckNow(t *testing.T) {
	withHost(t, 3, nil, func(h *host) {
		h.set(images, cluster.Failing)
		h.finds("vm:1", readiness.Problem{Severity: cluster.MigrationBlocker, Text: "topsecret", Command: "virsh"})
		report, err := h.CheckNow(h.t.Context(), Question{Services: []string{"vm:1"}}, time.Minute)
		ps := report.Problems["vm:1"]
		if err != nil || len(report.Problems) != 1 || len(ps) != 2 || ps[0].Text == "topsecret" || ps[0].Command != "" || ps[1].Severity != cluster.Failing {
			t.Errorf("CheckNow() = %+v, %v", report, err)
		}
		h.after(0, "mount /images failing [vm:1 vm:2]")
		h.set(images, "")
		h.finds("vm:1", readiness.Problem{Severity: cluster.Blocker})
		if report, _ = h.CheckNow(h.t.Context(), Question{Services: []string{"vm:1"}, Live: "<domain/>"}, time.Minute); len(report.Problems["vm:1"]) != 1 {
			t.Errorf("CheckNow(live) = %+v", report)
		}
		h.after(0, "") // a live definition says nothing about the next start
	})
}
