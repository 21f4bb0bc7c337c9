package luci

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
	"fangnetz/internal/testing/wiretest"
)

// large is the first page of 16 nodes and 1000 services.
func large() view {
	st := cluster.Status{Quorate: true, Cluster: cluster.Info{Name: "alpha"}}
	for i := range 16 {
		st.Members = append(st.Members, cluster.Member{Name: fmt.Sprintf("node%d.example.com", i+1), ID: cluster.NodeID(i + 1), Online: true, Manager: true})
	}
	for i := range 1000 {
		st.Services = append(st.Services, cluster.Service{Name: fmt.Sprintf("vm:machine%d", i), State: cluster.Started, Owner: cluster.NodeID(i%16 + 1), LastTransition: 1262304000})
	}
	p := picture{Event: wire.Event{Status: st}, received: time.Now()}
	return view{picture: p, Title: "Status", Operate: true, Banners: banners(p, time.Now(), ""), Page: p.board("", nil)}
}

func TestLargePage(t *testing.T) {
	var b bytes.Buffer
	if err := render(&b, "status", large()); err != nil || b.Len() > 300<<10 {
		t.Errorf("the page of 1000 services has %d bytes, %v; want 300 KiB at most", b.Len(), err)
	}
}

// A long list is drawn once for all pages, and again when something has changed.
func TestListIsDrawnOnce(t *testing.T) {
	l := start(t)
	b := l.as(t, "look")
	st := large().Status
	l.setStatus(t, st)
	if _, text := b.get("/"); strings.Count(text, ">started<") != 1000 || strings.Contains(text, "&lt;tr") {
		t.Errorf("%d of 1000 services are shown", strings.Count(text, ">started<"))
	}
	st.Services = slices.Clone(st.Services)
	st.Services[7].State = cluster.Disabled
	l.setStatus(t, st)
	if _, text := b.get("/"); strings.Count(text, ">started<") != 999 {
		t.Errorf("after a change %d services are shown as started; want 999", strings.Count(text, ">started<"))
	}
}

// BenchmarkStatusPage runs clustat --check, and loads the Status and VMs pages over HTTPS from a luci in front of three
// daemons with 1,000 running VMs. Every request meets a new status, so no list is cached. In the
// second part, one node neither receives nor sends, and cannot be fenced. It is then lost.
func BenchmarkStatusPage(b *testing.B) {
	const vms, limit = 1000, 300 * time.Millisecond
	c := daemontest.New(b, 2)
	c.World.Takes = func() {}
	c.Adjust = func(id cluster.NodeID, o *daemon.Options) {
		o.Sizer, o.Observer = manyGuests(vms), sceneObserver{c.World, id}
	}
	config, _, _ := strings.Cut(scene, "<rm>")
	config += "<rm>"
	for i := range vms {
		config += fmt.Sprintf(`<vm name="guest%d"/>`, i)
		for id := range cluster.NodeID(3) {
			c.World.Define(fmt.Sprint("guest", i), id+1)
		}
	}
	c.Write(strings.Replace(config, `token="3000"`, `token="30000"`, 1)+"</rm></cluster>", 1, 2, 3)
	c.Start(1, 2, 3)
	for n := 100; n <= vms; n += 100 { // in steps, because all starts can take longer than one wait
		waitFor(b, func() bool {
			time.Sleep(time.Second)
			st, _ := c.Node(1).Status(b.Context())
			return len(slices.DeleteFunc(st.Services, func(s cluster.Service) bool { return s.State != cluster.Started })) >= n
		})
	}
	l := inFrontOf(b, c, wire.Configure)
	user := l.as(b, "root")
	measure := func(state, sign string, times int) {
		waitFor(b, func() bool {
			time.Sleep(time.Second)
			_, text := user.get("/vms")
			return strings.Count(text, sign) == times
		})
		for _, page := range [][2]string{{"status", "/"}, {"vms", "/vms"}} {
			b.Run(state+"/"+page[0], func(b *testing.B) {
				var slowest time.Duration
				for b.Loop() {
					b.StopTimer()
					l.site.feed.check(b.Context())
					b.StartTimer()
					began := time.Now()
					_, text := user.get(page[1])
					slowest = max(slowest, time.Since(began))
					if rows := strings.Count(text, `<tr id="vm:`); rows != vms {
						b.Fatalf("the page has %d rows", rows)
					}
					b.ReportMetric(float64(len(text)>>10), "KiB")
				}
				if b.ReportMetric(float64(slowest.Milliseconds()), "max-ms"); slowest > limit {
					b.Errorf("the slowest request took %v; want at most %v", slowest, limit)
				}
			})
		}
	}
	measure("healthy", "% of 2 vCPUs", vms)
	b.Run("healthy/check", func(b *testing.B) {
		wiretest.Serve(b, c.Node(1), false)
		for b.Loop() {
			if out, err := exec.Command("../../../bin/clustat", "--check").Output(); !strings.Contains(string(out), "services_started=1000") {
				b.Fatalf("%s%v", out, err)
			}
		}
	})
	c.World.Break(3, true)
	c.Net.Hang(3, true)
	measure("silent-node", "did not answer in time", 1)
	c.PowerOff(3)
	time.Sleep(5 * time.Second) // until cmand has a forecast
	measure("lost-node", "did not answer in time", 0)
}

// manyGuests is a large host on which so many domains are defined.
type manyGuests int

func (manyGuests) HostSize() cluster.Size { return cluster.Size{Memory: 8 << 20, CPUs: 1024} }

func (n manyGuests) Guests(context.Context) (guests []cluster.Guest, _ error) {
	for i := range int(n) {
		guests = append(guests, cluster.Guest{Name: fmt.Sprint("guest", i), Size: cluster.Size{Memory: 8 << 10, CPUs: 2}})
	}
	return guests, nil
}
