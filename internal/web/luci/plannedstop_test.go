package luci

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// bannerText returns the banners of a feed, one on each line. An alarm begins with "!".
func bannerText(t *testing.T, f *feed) string {
	p, _ := f.now(t.Context())
	var lines []string
	for _, b := range banners(p, time.Now(), "") {
		if b.Bad {
			b.Text = "!" + b.Text
		}
		lines = append(lines, b.Text)
	}
	return strings.Join(lines, "\n")
}

// TestPlannedStopHasOneBanner checks every status that real daemons report during and after a planned stop.
func TestPlannedStopHasOneBanner(t *testing.T) {
	for want, stop := range map[string]func(*testing.T, *daemontest.Cluster){
		"To start the cluster again": func(t *testing.T, c *daemontest.Cluster) {
			if err := c.Node(2).LeaveCluster(t.Context(), wire.Leaving{All: true, Force: true}); err != nil {
				t.Fatal(err)
			}
		},
		"too few nodes remain": func(_ *testing.T, c *daemontest.Cluster) {
			c.Node(3).Leave()
			c.Pass(time.Minute)
			c.Node(2).Leave()
		},
		"To rejoin": func(_ *testing.T, c *daemontest.Cluster) { c.Node(1).Leave() },
	} {
		synctest.Test(t, func(t *testing.T) {
			c := daemontest.New(t, 2)
			defer c.Close()
			for _, name := range []string{"web", "mail", "wiki"} {
				c.World.Define(name, 1)
			}
			c.Write(scene, 1, 2, 3)
			c.Start(1, 2, 3)
			c.Pass(time.Minute)
			f, node, planned := newFeed(nil), c.Node(1), false
			check := func() {
				text := bannerText(t, f)
				if planned = planned || strings.Contains(text, "Planned stop"); planned && (!strings.HasPrefix(text, "Planned stop") || strings.Contains(text, "\n")) {
					t.Errorf("%s: during the stop, the banners are\n%s", want, text)
				}
			}
			go func() {
				err := node.Watch(t.Context(), func(ev wire.Event) error {
					f.set(func() { f.store(ev) })
					check()
					return nil
				})
				f.set(func() { f.err, f.exited = err, true })
			}()
			c.Pass(time.Second)
			stop(t, c)
			c.Pass(2 * time.Minute)
			f.set(func() { f.received = time.Now() }) // as the feed's poll does
			if check(); !strings.Contains(bannerText(t, f), want) {
				t.Errorf("after the stop, the banners are %q; want %q", bannerText(t, f), want)
			}
		})
	}
}

func TestPlannedStopHidesNoDanger(t *testing.T) {
	stopping := func() (*feed, cluster.Status) {
		st := healthyPicture().Status
		st.Manager.Stopping = true
		f := newFeed(nil)
		f.store(wire.Event{Status: st})
		return f, st
	}
	expect := func(f *feed, want string) {
		t.Helper()
		if got := bannerText(t, f); !strings.HasPrefix(got, want) || (got == "") != (want == "") {
			t.Errorf("the banners are %q; want %q", got, want)
		}
	}
	f, st := stopping()
	st.Services[0] = cluster.Service{Name: "vm:a", State: cluster.Failed, LastOwner: 1}
	f.store(wire.Event{Status: st})
	expect(f, "!vm:a failed to stop")

	f, st = stopping()
	st.Fencing = []cluster.Fencing{{Node: 2}}
	f.store(wire.Event{Status: st})
	expect(f, "!n2 awaits fencing")

	f, _ = stopping()
	f.err, f.exited = io.EOF, true // a crash while vm:a is running
	expect(f, "!Cannot contact cmand")

	st = healthyPicture().Status
	st.Quorate = false
	f.store(wire.Event{Status: st}) // the next cmand
	expect(f, "!This node has no quorum")

	f, _ = stopping()
	f.store(wire.Event{Status: healthyPicture().Status})
	expect(f, "")
}
