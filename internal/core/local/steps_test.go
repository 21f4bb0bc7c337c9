package local

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// rig drives the cores of a cluster through an ordered channel, and measures
// each step of one of them in real time.
type rig struct {
	t       testing.TB
	cores   map[cluster.NodeID]*Core
	watched cluster.NodeID
	queue   []cluster.Message
	now     time.Time
	running map[cluster.NodeID][]string
	defs    map[string]rgmanager.Definition
	slowest map[string]time.Duration // by kind of step
	seq     uint64
	guest   cluster.GuestSample // the result of each ping
}

func newRig(t testing.TB, nodes, vms int) *rig {
	r := &rig{t: t, cores: map[cluster.NodeID]*Core{}, watched: 1, now: time.Unix(1262304000, 0),
		running: map[cluster.NodeID][]string{}, defs: map[string]rgmanager.Definition{}, slowest: map[string]time.Duration{}}
	for i := range vms {
		name := fmt.Sprintf("vm:m%04d", i)
		id := cluster.NodeID(1 + i%nodes)
		r.running[id] = append(r.running[id], name)
		r.defs[name] = rgmanager.Definition{XML: "<domain type='kvm'><name>" + name[3:] + "</name>" + strings.Repeat("<device model='virtio' bus='pci' slot='0x07'/>", 100) + "</domain>"}
	}
	text := bigConfig(nodes, vms, 1)
	shared := replica.NewCodec() // of those that are not measured
	for id := cluster.NodeID(1); id <= cluster.NodeID(nodes); id++ {
		codec := shared
		if id == r.watched {
			codec = replica.NewSmallCodec()
		}
		r.cores[id] = NewCore(Self{Node: id, RunID: fmt.Sprint("boot", id), BootID: fmt.Sprint("host", id)}, text, codec, r.now)
	}
	return r
}

func bigConfig(nodes, vms, version int) string {
	var b strings.Builder
	fmt.Fprintf(&b, `<cluster name="c" config_version="%d"><clusternodes>`, version)
	for i := 1; i <= nodes; i++ {
		fmt.Fprintf(&b, `<clusternode name="node%d" nodeid="%d"><fence><method name="1"><device name="d%d"/></method></fence></clusternode>`, i, i, i)
	}
	b.WriteString("</clusternodes><fencedevices>")
	for i := 1; i <= nodes; i++ {
		fmt.Fprintf(&b, `<fencedevice name="d%d" agent="fence_ipmilan" ipaddr="192.0.2.%d" login="fence" passwd="secret"/>`, i, i)
	}
	b.WriteString("</fencedevices><rm>\n")
	for i := range vms {
		fmt.Fprintf(&b, "  <vm name=\"m%04d\" migrate=\"live\" max_restarts=\"3\" restart_expire_time=\"600\" recovery=\"relocate\"/>\n", i)
	}
	b.WriteString("</rm></cluster>")
	return b.String()
}

func (r *rig) step(id cluster.NodeID, kind string, f func(*Core) []Effect) {
	began := time.Now()
	effects := f(r.cores[id])
	if took := time.Since(began); id == r.watched {
		r.slowest[kind] = max(r.slowest[kind], took)
	}
	for _, e := range effects {
		r.carryOut(id, e)
	}
}

func (r *rig) carryOut(id cluster.NodeID, e Effect) {
	switch e := e.(type) {
	case Send:
		r.queue = append(r.queue, cluster.Message{From: id, Data: e.Data})
	case *Task:
		var ev rgmanager.Event
		switch a := e.Action.(type) {
		case Compute:
			ev = a.Do()
		case rgmanager.Probe:
			p := rgmanager.Probed{Op: a.Op, Running: r.running[id], Definitions: map[string]rgmanager.Definition{}}
			for _, name := range r.running[id] {
				p.Definitions[name] = r.defs[name]
			}
			ev = p
		case Poll:
			vms := map[string]cluster.VM{}
			for _, name := range r.running[id] {
				vms[name[3:]] = cluster.VM{Name: name[3:], Running: true, State: "running"}
			}
			ev = Polled{VMs: vms}
		case PingGuest:
			ev = GuestPinged{Sample: r.guest}
		case Check:
			ev = Checked{Health: cluster.Health{OK: true}}
		case rgmanager.Find:
			var f rgmanager.Found
			for _, q := range a.Services {
				f.Services = append(f.Services, rgmanager.FindResult{Op: q.Op, Running: slices.Contains(r.running[id], q.Service)})
			}
			ev = f
		case rgmanager.Start:
			r.running[id] = append(r.running[id], a.Service)
			ev = rgmanager.Done{}
		case rgmanager.Fence:
			r.running[a.Victim] = nil
			ev = rgmanager.Fenced{Op: a.Op, Victim: a.Victim, Attempts: []cluster.Attempt{{Method: "1"}}}
		default:
			ev = rgmanager.Done{}
		}
		r.step(id, "ended "+fmt.Sprintf("%T", e.Action), func(c *Core) []Effect { return c.Ended(r.now, e, ev) })
	case Log:
		if e.Level >= LevelWarn {
			r.t.Logf("node %d: %s %v", id, e.Text, e.Args)
		}
	case Exit:
		r.t.Fatalf("node %d ends: %v", id, e.Err)
	case Applied:
		if id == r.watched {
			began := time.Now()
			_ = e.Event.String()
			r.slowest["text of an event"] = max(r.slowest["text of an event"], time.Since(began))
		}
	}
}

// view tells all of a membership.
func (r *rig) view(why map[cluster.NodeID]cluster.Reason, joined ...cluster.NodeID) {
	r.seq += 4
	members := cluster.NodeIDs(slices.Sorted(maps.Keys(r.cores)))
	online := members
	for id, reason := range why {
		if reason == cluster.ProcessDied {
			online = online.With(id)
		}
	}
	v := cluster.View{Members: members, Online: online, Joined: joined, Quorate: true, Ring: cluster.RingID{Node: members[0], Seq: r.seq}}
	for id, reason := range why {
		v.Left = append(v.Left, cluster.Departure{Node: id, Reason: reason})
	}
	for _, id := range members {
		r.step(id, "view", func(c *Core) []Effect { return c.Deliver(r.now, cluster.Delivery{View: &v}) })
	}
	r.settle()
}

// settle delivers all that is on its way.
func (r *rig) settle() {
	for len(r.queue) > 0 {
		m := r.queue[0]
		r.queue = r.queue[1:]
		kind := kindOf(m.Data)
		for _, id := range slices.Sorted(maps.Keys(r.cores)) {
			r.step(id, "message "+kind, func(c *Core) []Effect { return c.Deliver(r.now, cluster.Delivery{Message: &m}) })
		}
	}
}

func kindOf(data []byte) string {
	m, err := (*replica.Codec)(nil).Decode(data)
	if err != nil {
		return err.Error()
	}
	ev, _ := m.Decoded()
	switch {
	case m.Event != nil:
		return fmt.Sprintf("%T", ev)
	case m.Hello != nil:
		return "hello"
	case m.Snapshot != nil:
		return "snapshot"
	case m.Audit != nil:
		return "audit"
	case m.Beat != 0:
		return "beat"
	}
	return "other"
}

// pass lets time pass.
func (r *rig) pass(d time.Duration) {
	for end := r.now.Add(d); r.now.Before(end); {
		r.now = r.now.Add(time.Second)
		for _, id := range slices.Sorted(maps.Keys(r.cores)) {
			if !r.now.Before(r.cores[id].Next()) {
				r.step(id, "tick", func(c *Core) []Effect { return c.Tick(r.now) })
			}
		}
		r.settle()
	}
}

// A cluster of 16 nodes with 2,000 machines forms, is idle, loses a node, gets
// it back, and is given a new configuration: no single step of a loop may take
// so long that others would notice.
func BenchmarkSteps(b *testing.B) {
	const nodes, vms = 16, 2000
	for b.Loop() {
		r := newRig(b, nodes, vms)
		r.view(nil, slices.Sorted(maps.Keys(r.cores))...)
		r.pass(130 * time.Second)
		r.phase(b, "forming and idle")

		delete(r.cores, 16)
		r.view(map[cluster.NodeID]cluster.Reason{16: cluster.ProcessDied})
		r.pass(2 * time.Second)
		r.cores[16] = NewCore(Self{Node: 16, RunID: "again", BootID: "host16"}, bigConfig(nodes, vms, 1), replica.NewSmallCodec(), r.now)
		r.view(nil, 16)
		r.pass(10 * time.Second)
		r.phase(b, "restart of a cmand")

		r.watched = 16
		delete(r.cores, 16)
		r.view(map[cluster.NodeID]cluster.Reason{16: cluster.ProcessDied})
		r.cores[16] = NewCore(Self{Node: 16, RunID: "and again", BootID: "host16"}, bigConfig(nodes, vms, 1), replica.NewSmallCodec(), r.now)
		r.view(nil, 16)
		r.pass(10 * time.Second)
		r.phase(b, "own restart")
		r.watched = 1

		_, effects, ok := r.cores[2].Request(r.now, func(id string) rgmanager.Event {
			return rgmanager.Proposed{ID: id, From: 2, At: r.now.UnixMilli(), By: "root", Text: bigConfig(nodes, vms, 2)}
		})
		if !ok {
			b.Fatal("no machine")
		}
		for _, e := range effects {
			r.carryOut(2, e)
		}
		r.settle()
		r.pass(10 * time.Second)
		if v := r.cores[1].Conf().Version; v != 2 {
			b.Fatalf("version %d", v)
		}
		r.phase(b, "update")

		delete(r.cores, 15)
		r.view(map[cluster.NodeID]cluster.Reason{15: cluster.NodeDown})
		r.pass(40 * time.Second)
		r.phase(b, "death of a node")
		began := time.Now()
		_ = r.cores[1].Manager().Status(1)
		r.slowest["status"] = time.Since(began)
		r.phase(b, "status")
	}
}

// phase reports the slowest step since the one before, and which it was.
func (r *rig) phase(b *testing.B, name string) {
	var most time.Duration
	which := ""
	for _, kind := range slices.Sorted(maps.Keys(r.slowest)) {
		if r.slowest[kind] > most {
			most, which = r.slowest[kind], kind
		}
	}
	b.ReportMetric(float64(most.Microseconds())/1000, strings.ReplaceAll(name, " ", "_")+"_ms")
	b.Logf("%s: the slowest step was %s, %v", name, which, most.Round(100*time.Microsecond))
	clear(r.slowest)
}
