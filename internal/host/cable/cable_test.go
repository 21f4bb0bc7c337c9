package cable

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/sys/netlink"
	"fangnetz/internal/testing/prereq"
)

// site has the network namespaces of the hosts a and b, and of a third machine s, which is also the switch.
type site struct {
	t        *testing.T
	threads  map[string]int
	watchers [2]Watcher
	deaf     atomic.Bool // b receives nothing on some link
}

// wiring are shell functions. Link N has the addresses 10.0.N.1 and 10.0.N.2.
const wiring = `
on() { n=$1; shift; eval nsenter -t \$$n -n '"$@"'; }
cable() { on a ip link add eth$1 up type veth peer name eth$1 netns $b; on b ip link set eth$1 up; }
switch() { # LINK BRIDGE MASK; the mask 4 forwards greetings
	on s ip link add $2 up type bridge 2>/dev/null || true
	for h in a b; do
		on $h ip link add eth$1 up type veth peer name $h$1 netns $s
		on s ip link set $h$1 up master $2
		on s ip link set $h$1 type bridge_slave group_fwd_mask $3
	done
}
bridge() { for h in a b; do on $h ip link add br$1 up address 02:00:00:00:0$1:0$h type bridge; on $h ip link set eth$1 master br$1; done; }
address() { on a ip address add 10.0.$1.1/24 dev $2; on b ip address add 10.0.$1.2/24 dev $2; }
neighbour() { for h in a b; do on $h ip neighbour add $1 lladdr 02:00:00:00:00:99 nud stale dev $2; done; }
peers() { on a ip neighbour add 10.0.$1.2 dev $2 nud stale lladdr $(on b ip -br link show $2 | awk '{print $3}'); }
`

func newSite(t *testing.T, script string) *site {
	s := &site{t: t, threads: map[string]int{}}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	t.Cleanup(func() { cancel(); running.Wait() })
	wired := make(chan struct{})
	for i, name := range []string{"a", "b", "s"} {
		created := make(chan error)
		running.Go(func() {
			runtime.LockOSThread() // the thread and its namespace end with the goroutine
			s.threads[name] = unix.Gettid()
			created <- unix.Unshare(unix.CLONE_NEWNET)
			select {
			case <-wired:
			case <-ctx.Done():
			}
			if i < len(s.watchers) && ctx.Err() == nil {
				own := func() []net.IP { return []net.IP{net.IPv4(10, 0, 0, byte(i+1)), net.IPv4(10, 0, 1, byte(i+1))} }
				s.watchers[i].Run(ctx, "alpha", own, func() bool { return name == "a" || !s.deaf.Load() })
			}
			<-ctx.Done()
		})
		if err := <-created; err != nil {
			t.Fatal(err)
		}
	}
	s.run(script)
	close(wired)
	return s
}

func (s *site) run(script string) {
	s.t.Helper()
	threads := fmt.Sprintf("a=%d b=%d s=%d", s.threads["a"], s.threads["b"], s.threads["s"])
	if out, err := exec.Command("sh", "-ec", threads+wiring+script).CombinedOutput(); err != nil {
		s.t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

// await waits until the hosts report these addresses on a cable.
func (s *site) await(want string) {
	s.t.Helper()
	for end := time.Now().Add(30 * time.Second); s.addresses() != want; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatalf("the cable has the addresses %s; want %s", s.addresses(), want)
		}
	}
}

func (s *site) addresses() string {
	return fmt.Sprint(s.watchers[0].addresses(), " ", s.watchers[1].addresses())
}

func (s *site) neverDirect() {
	s.t.Helper()
	for end := time.Now().Add(2 * time.Second); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		if s.watchers[0].Direct() || s.watchers[1].Direct() {
			s.t.Fatalf("found a cable with the addresses %s", s.addresses())
		}
	}
}

const onLink1, none = "[10.0.1.1] [10.0.1.2]", "[] []"

func TestWiring(t *testing.T) {
	prereq.System(t)
	const cluster = "switch 0 sw 0; bridge 0; address 0 br0; neighbour 10.0.0.9 br0; "
	var cases sync.WaitGroup // they only wait, so -parallel need not limit them
	for _, c := range []struct{ name, script, want string }{
		{"a cable beside a switch", cluster + "cable 1; address 1 eth1; peers 1 eth1", onLink1},
		{"two cables", "cable 0; address 0 eth0; cable 1; address 1 eth1", "[10.0.0.1 10.0.1.1] [10.0.0.2 10.0.1.2]"},
		{"a cable below a bridge", cluster + "cable 1; bridge 1; address 1 br1; peers 1 br1", onLink1},
		{"a forwarding switch with only the two hosts", "switch 1 sw 4; address 1 eth1", onLink1},
		{"a cable without a cluster address", cluster + "cable 1; address 2 eth1", none},
		{"two switches", cluster + "switch 1 other 0; address 1 eth1", none},
		{"a forwarding switch with an IPv4 neighbour", "switch 1 sw 4; address 1 eth1; neighbour 10.0.1.9 eth1", none},
		{"a forwarding switch with an IPv6 neighbour", "switch 1 sw 4; address 1 eth1; neighbour fe80::9 eth1", none},
		{"a forwarding switch with a neighbour of another link on the card", "switch 1 sw 4; address 1 eth1;" +
			"for h in a b; do on $h ip link add mv up link eth1 type macvlan; done; neighbour fe80::9 mv", none},
		{"two links through a forwarding switch", "switch 0 sw 4; bridge 0; address 0 br0; switch 1 sw 4; address 1 eth1", none},
		{"two VLANs of a forwarding switch", "switch 0 sw 4; bridge 0; address 0 br0; neighbour 10.0.0.9 br0; switch 1 vlan 4; address 1 eth1", none},
		{"a bridge with a cable and a switch", "switch 0 sw 0; bridge 0; address 0 br0; cable 1; on a ip link set eth1 master br0;" +
			"on s ip link set b0 down; on b ip link set eth1 master br0", none},
		{"a cable between two cards of one host", "on a ip link add eth0 up type veth peer name eth1; on a ip link set eth1 up;" +
			"on a ip address add 10.0.1.1/24 dev eth1; on a ip address add 10.0.0.1/24 dev eth0", none},
		{"a guest that greets", "on a ip link add br0 up type bridge; on a ip address add 10.0.0.1/24 dev br0;" +
			"on a ip link add vnet0 up master br0 type veth peer name eth0 netns $b; on b ip link set eth0 up; on b ip address add 10.0.0.2/24 dev eth0;" +
			"on a ip link add eth0 up master br0 type veth peer name a0 netns $s; on s ip link set a0 up", none},
	} {
		cases.Go(func() {
			t.Run(c.name, func(t *testing.T) {
				if s := newSite(t, c.script); c.want == none {
					s.neverDirect()
				} else {
					s.await(c.want)
				}
			})
		})
	}
	cases.Wait()
}

func TestChanges(t *testing.T) {
	prereq.System(t)
	s := newSite(t, "switch 1 sw 4; address 1 eth1")
	s.await(onLink1)
	s.run("on s ip link set a1 down")
	s.await(none)
	s.run("on s ip link set a1 up")
	s.await(onLink1)
	s.deaf.Store(true)
	s.await("[] [10.0.1.2]")
	s.deaf.Store(false)
	s.await(onLink1)
	s.run("neighbour 10.0.1.9 eth1")
	s.await(none)
	s.run("for h in a b; do on $h ip neighbour flush dev eth1; done")
	time.Sleep(inspectPause)
	s.neverDirect()
}

// TestStackedLinks covers the kinds of links that a test machine's kernel may lack.
func TestStackedLinks(t *testing.T) {
	links := netlink.Links{{Index: 1, Name: "eth0", Master: "bond0"}, {Index: 2, Name: "bond0", Kind: "bond"},
		{Index: 3, Name: "bond0.5", Kind: "vlan", Parent: "bond0"}, {Index: 4, Name: "bond0.6", Kind: "vlan", Parent: "bond0"},
		{Index: 5, Name: "br0", Kind: "bridge"}, {Index: 6, Name: "vx0", Kind: "vxlan", Master: "br0"},
		{Index: 7, Name: "ovs0", Kind: "openvswitch"}, {Index: 8, Name: "tap0", Kind: "tun"}}
	for name, want := range map[string]string{"bond0": "2 true [nas]", "bond0.5": "2 true [nas]", "br0": "6 false []", "ovs0": "7 false []", "tap0": "8 false []"} {
		l, _ := links.Named(name)
		var got []string
		for _, p := range portsBelow(links, map[int][]string{4: {"nas"}}, l, nil) {
			got = append(got, fmt.Sprint(p.card, p.isWire, p.others))
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("the ports of %s are %q; want %s", name, got, want)
		}
	}
}

func TestOtherCluster(t *testing.T) {
	for text, want := range map[string]bool{"fangnetz alpha\x00peer01\x00\x00": true, "fangnetz beta\x00peer01": false, "": false} {
		v := view{prefix: "fangnetz alpha\x00", ports: []port{{card: 1, isWire: true}}, peers: map[int]peer{}}
		v.hear(1, "fangnetz alpha\x00peer01", time.Now().Add(-greetingPause))
		v.hear(1, text, time.Now())
		if got := v.proofs() != nil; got != want {
			t.Errorf("after %q, there is a cable: %v; want %v", text, got, want)
		}
	}
}
