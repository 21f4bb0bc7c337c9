package corosync

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

// interrupt takes host 2 off the network, or stops its corosync, for so long.
func (n *network) interrupt(how string, d time.Duration) {
	off, on := func() { n.cut(2) }, func() { n.join(2) }
	if how == "pause" {
		signal := func(name string) {
			n.hosts[1].run("sh", "-c", "kill -"+name+" $(cat "+lockFile+")")
		}
		off, on = func() { signal("STOP") }, func() { signal("CONT") }
	}
	off()
	time.Sleep(d)
	on()
}

// changes counts the views that a client reports within a time.
func (c *client) changes(within time.Duration) (n int) {
	end := time.After(within)
	for {
		select {
		case r := <-c.reports:
			if r.View != nil {
				n++
			}
		case <-end:
			return n
		}
	}
}

// An interruption of up to seven tenths of the token changes nothing; a node
// that is away for longer than it is gone soon after.
func TestInterruptions(t *testing.T) {
	prereq.Long(t)
	type run struct {
		nodes, links, times int
		token               time.Duration
	}
	runs := []run{{3, 1, 1, 2 * time.Second}, {2, 1, 5, time.Second}, {2, 1, 5, 3 * time.Second}, {3, 1, 5, 3 * time.Second}, {2, 2, 5, time.Second},
		{2, 2, 5, 3 * time.Second}, {2, 1, 1, 10 * time.Second}, {2, 2, 1, 10 * time.Second}}
	for _, r := range runs {
		t.Run(fmt.Sprintf("nodes=%d/links=%d/token=%v", r.nodes, r.links, r.token), func(t *testing.T) {
			t.Parallel()
			net, s := newNetwork(t, r.nodes), settings(r.nodes)
			s.Token = r.token
			for i, h := range net.hosts {
				if r.links > 1 {
					s.Nodes[i].Addresses = append(s.Nodes[i].Addresses, h.second())
				}
			}
			var all []*client
			for _, h := range net.hosts {
				all = append(all, h.start(s))
			}
			for _, c := range all {
				c.view([]cluster.NodeID{1, 2, 3}[:r.nodes]...)
			}
			all[0].changes(r.token / 2)
			tenths := []int{3, 5, 7}
			if r.links > 1 && r.token < 3*time.Second { // both links go down after minSilence; cluster.conf(5) states this limit
				tenths = tenths[:1]
			}
			for _, how := range []string{"cut", "pause"} {
				for _, part := range tenths {
					changed := 0
					for range r.times {
						net.interrupt(how, r.token*time.Duration(part)/10)
						if n := all[0].changes(r.token * 3 / 2); n > 0 {
							changed++
							all[0].changes(3 * r.token) // until it is whole again
						}
					}
					if changed > 0 {
						t.Errorf("%s of 0.%d token: %d of %d changed the ring", how, part, changed, r.times)
					}
				}
			}
			began := time.Now()
			net.cut(2)
			all[0].view([]cluster.NodeID{1, 3}[:r.nodes-1]...)
			took := time.Since(began)
			t.Logf("the end was seen after %.2f token", float64(took)/float64(r.token))
		})
	}
}

// A node that comes up alone listens for others for a few pings, not for a
// token.
func TestAloneIsSoon(t *testing.T) {
	prereq.Long(t)
	t.Parallel()
	net, s := newNetwork(t, 1), settings(2)
	s.Token = 70 * time.Second // longer than start waits
	net.hosts[0].start(s).view(1)
}

// A network that drops large packets without a word carries a ring that is
// told so.
func TestNarrowNetwork(t *testing.T) {
	prereq.Long(t)
	for name, change := range map[string]func(*RingConfig){
		"knet":                func(s *RingConfig) { s.MTU = 1100 },
		"udpu":                func(s *RingConfig) { s.Transport, s.SecAuth, s.MTU = "udpu", false, 1100 },
		"knet left to itself": func(s *RingConfig) {}, // is the case that netmtu is for
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			found := name != "knet left to itself"
			net, s := newNetwork(t, 2), settings(2)
			s.Token = 10 * time.Second
			change(&s)
			for i := range net.hosts {
				net.bridge.run("ip", "link", "set", fmt.Sprintf("port%d", i+1), "mtu", "1200")
			}
			if out, err := net.hosts[0].command("ping", "-c1", "-W1", "-M", "do", "-s", "1300", "10.0.0.2").CombinedOutput(); err == nil {
				t.Fatalf("a large packet passes: %s", out)
			}
			began := time.Now()
			c1 := net.hosts[0].start(s)
			if !found {
				if r := net.hosts[1].tryStart(s, 15*time.Second).next(); r.Err == "" {
					t.Log("corosync found out by itself")
				}
				return
			}
			c2 := net.hosts[1].start(s)
			c1.view(1, 2)
			c2.view(1, 2)
			t.Logf("both after %v", time.Since(began))
			c1.order(order{Send: "big", Size: 1 << 20})
			c2.until("message", func(r report) bool { return r.Text == "big" && r.Size == 1<<20 })
		})
	}
}

// A link that is cut for good costs nothing when there is another.
func TestSecondLinkTakesOver(t *testing.T) {
	prereq.Long(t)
	t.Parallel()
	net, s := newNetwork(t, 2), settings(2)
	s.Token = 2 * time.Second
	for i, h := range net.hosts {
		s.Nodes[i].Addresses = append(s.Nodes[i].Addresses, h.second())
	}
	c1, c2 := net.hosts[0].start(s), net.hosts[1].start(s)
	c1.view(1, 2)
	c2.view(1, 2)
	c1.changes(11 * time.Second) // knet waits longer for a young link, ten times as long at first
	net.hosts[0].run("ip", "route", "add", "blackhole", "10.0.0.2/32")
	net.hosts[1].run("ip", "route", "add", "blackhole", "10.0.0.1/32")
	if n := c1.changes(3 * s.Token); n > 0 {
		t.Errorf("%d views after the loss of one link of two", n)
	}
	if links := net.hosts[0].run("corosync-cfgtool", "-s"); !strings.Contains(links, "disconnected") {
		t.Errorf("the link was not cut:\n%s", links)
	}
}
