package mirror_test

import (
	"context"
	"math/bits"
	"net"
	"os"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// TestMain lets the resolver read its configuration outside a bubble of synctest.
func TestMain(m *testing.M) {
	_, _ = net.DefaultResolver.LookupNetIP(context.Background(), "ip", "localhost") // the result does not matter
	os.Exit(m.Run())
}

// site is a pair of real daemons with a witness. web begins on node 1, and db on node 2.
type site struct {
	*daemontest.MirrorPair
	ctx  context.Context
	turn chan struct{} // a lock for events, because a crash comes at any time
}

// withSite runs a test on a healthy pair, and returns the model's failure.
func withSite(t *testing.T, seed uint64, outageTimeout int, vms []string, test func(site)) string {
	s := site{daemontest.NewMirrorPair(t, seed, outageTimeout, vms...), t.Context(), make(chan struct{}, 1)}
	defer s.Close()
	defer s.play("0 crash/0 1; 0 crash/0 2")
	s.Boot(1)
	s.Boot(2)
	s.awaitRepair()
	test(s)
	return s.DRBD.Failure()
}

var webAndDB = []string{"web", "db"}

var witnessLatencies = map[string]time.Duration{"witness-lags": 3 * time.Second, "witness-crawls": 10 * time.Second}

func (s site) play(schedule string) { play(s.DRBD, schedule, s.apply) }

func (s site) apply(verb string, id cluster.NodeID) {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	if n, isCrash := crashPoint(verb); isCrash {
		s.DRBD.Host(id).Crash(n, func() { s.apply("restart", id) })
		return
	}
	s.Change(func(site *daemontest.Site) {
		switch h := &site.Hosts[id-1]; verb {
		case "cable-out", "cable-in":
			site.CableOut = verb == "cable-out"
		case "switch-out", "switch-in":
			h.SwitchOut = verb == "switch-out"
		case "isolate":
			site.CableOut, h.SwitchOut, h.BMCDead = true, true, true
		case "rejoin":
			h.SwitchOut, h.BMCDead = false, false
		case "fence-fails", "fence-hangs", "fence-late", "fence-works":
			h.BMCDead, h.BMCHangs, h.BMCLate = verb == "fence-fails", verb == "fence-hangs", verb == "fence-late"
		case "short-lease":
			site.ShortLease = true
		case "witness-hangs":
			site.WitnessHangs = true
		case "witness-lags", "witness-crawls", "witness-works":
			site.WitnessHangs, site.WitnessLatency = false, witnessLatencies[verb]
		case "freeze", "thaw":
			h.Frozen = verb == "freeze" && s.DRBD.Host(id).On()
		case "cord", "up":
			h.BMCDead = verb == "cord"
		}
	})
	switch verb {
	case "cut", "cord":
		s.Cut(id)
	case "up":
		s.Boot(id)
	default:
		s.command(verb, id)
	}
}

// command does what an administrator would type on a node.
func (s site) command(verb string, id cluster.NodeID) {
	n := s.Node(id)
	if n == nil || s.Site().Hosts[id-1].Frozen {
		return
	}
	switch verb {
	case "restart":
		s.KillDaemon(id)
		time.Sleep(time.Second)
		if s.DRBD.Host(id).On() {
			s.Boot(id)
		}
	case "leave":
		n.Leave()
	case "shutdown":
		n.Shutdown()
		go s.haltAfter(n, id)
	case "expected":
		if !s.DRBD.Host(3 - id).On() {
			go n.SetExpected(s.ctx, 1)
		}
	case "migrate":
		for _, vm := range s.VMs {
			go n.Act(s.ctx, wire.Action{Verb: cluster.Migrate, Service: "vm:" + vm, Target: id})
		}
	case "stop-web":
		go n.Act(s.ctx, wire.Action{Verb: cluster.Disable, Service: "vm:web"})
	case "start-web":
		go n.Act(s.ctx, wire.Action{Verb: cluster.Enable, Service: "vm:web", Target: id})
	}
}

func (s site) haltAfter(n *daemontest.Node, id cluster.NodeID) {
	<-n.Ended()
	if now := s.Node(id); now == n || now == nil {
		s.Cut(id)
	}
}

// awaitRepair ends all faults, and waits until each guest writes on a mirror that is in sync.
func (s site) awaitRepair() {
	s.Change(func(site *daemontest.Site) { *site = daemontest.Site{} })
	s.play(mendHosts)
	for deadline := time.Now().Add(15 * time.Minute); !s.inOrder() && time.Now().Before(deadline); time.Sleep(5 * time.Second) {
		s.play("0 up 1; 0 up 2")
		if s.status(1).Service("vm:web").State == cluster.Disabled { // by stop-web
			s.play("0 start-web 1")
		}
	}
	if !s.inOrder() {
		wantRepaired(s.DRBD, s.VMs...)
		s.DRBD.Fail("the cluster is not in order after the repair: %+v", s.status(1).Services)
	}
}

func (s site) status(id cluster.NodeID) (st cluster.Status) {
	if n := s.Node(id); n != nil {
		st, _ = n.Status(s.ctx) // an exiting daemon has none
	}
	return st
}

func (s site) inOrder() bool {
	st := s.status(1)
	for _, service := range st.Services {
		protected := len(service.Mirrors) == 1 && service.Mirrors[0].GoodCopies == 2
		if service.State != cluster.Started || !protected || !s.DRBD.Healed(service.Mirrors[0].Resource) {
			return false
		}
	}
	return len(st.Services) > 0 && st.Members[0].Manager && st.Members[1].Manager
}

// TestDaemons plays random faults on real daemons with a witness (I19, I37). No guest writes on old data, and all run
// again when the faults have ended.
func TestDaemons(t *testing.T) {
	hosts := theme{verbs: "isolate isolate isolate rejoin rejoin freeze freeze thaw thaw cut cut cord cord up up cable-out cable-in switch-out switch-in " +
		"witness-hangs witness-lags witness-crawls witness-works restart crash leave shutdown expected expected migrate address-off address-on"}
	search{
		seeds: 36,
		themes: append(sharedThemes("isolate rejoin freeze thaw shutdown expected witness-hangs"), hosts, hosts,
			theme{"0 witness-lags 1; ", hosts.verbs}, theme{"0 witness-crawls 1; ", hosts.verbs},
			theme{"0 short-lease 1; ", hosts.verbs}, theme{"0 short-lease 1; 2 isolate 2; ", hosts.verbs},
			theme{"0 short-lease 1; 0 migrate 1; 20 stop-web 1; 10 isolate 2; 35 start-web 1; ", "rejoin rejoin stop-web start-web start-web cut cord up restart crash expected"},
			theme{"0 isolate 2; 15 disk-fails 1; ", "rejoin rejoin cable-in cable-in cut up up restart crash disk-works address-off address-on"}), // node 2 is listed
	}.run(t, func(t *testing.T, seed uint64, schedule string) string {
		return withSite(t, seed, []int{40, 180}[bits.OnesCount64(seed)%2], webAndDB, func(s site) {
			s.play(schedule)
			time.Sleep(time.Minute)
			s.awaitRepair()
			wantRepaired(s.DRBD, s.VMs...)
		})
	})
}
