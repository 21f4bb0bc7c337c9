package daemontest

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"fangnetz/internal/admin/setup"
	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/host/mirror"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/drbdtest"
)

const (
	// tokenTime is how long corosync needs to notice a lost node.
	tokenTime    = 4 * time.Second
	watchdogTime = 30 * time.Second
)

// MirrorPair is two real daemons with the file of ccs --setup, on the model of DRBD. The witness and the BMCs are behind
// the switch, and the replication cable is also the second cluster link. Each VM has a resource of the same name.
type MirrorPair struct {
	*Cluster
	DRBD *drbdtest.Pair
	VMs  []string

	witness witness
	limit   time.Duration // after which the watchdog resets a host that has guests, but no quorum
	stop    func()

	mu         sync.Mutex // of the rest
	site       Site
	servers    [2]server
	apartSince time.Time // zero while the nodes hear each other
	parted     bool      // corosync has noticed that
}

// Site has the faults of a MirrorPair. The zero value is a healthy site.
type Site struct {
	CableOut, WitnessHangs bool
	ShortLease             bool          // the hosts have found their direct cable
	WitnessLatency         time.Duration // of each heartbeat
	Hosts                  [2]HostFaults
}

// HostFaults has the faults of one host.
type HostFaults struct {
	SwitchOut, BMCDead, Frozen bool
	BMCHangs                   bool // it answers when that ends
	BMCLate                    bool // it needs a minute
}

type server struct {
	process  *drbdtest.Process
	inRing   bool      // its corosync and qdiskd run
	fedAt    time.Time // when it last had quorum
	handover map[string]cluster.Handover
}

// NewMirrorPair returns a pair whose hosts are off. The VMs are defined on the two nodes in turn.
func NewMirrorPair(t testing.TB, seed uint64, outageTimeout int, vms ...string) *MirrorPair {
	ctx, cancel := context.WithCancel(context.Background())
	p := &MirrorPair{Cluster: New(t, 2), DRBD: drbdtest.New(ctx, seed, vms...), VMs: vms, stop: cancel}
	text := mirrorConfig(outageTimeout, vms)
	doc, err := conf.Parse("cluster.conf", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	c, problems := doc.Config()
	if c == nil || !c.HasWitness() {
		t.Fatal(problems)
	}
	p.limit = c.Outage().Limit
	p.Write(text, 1, 2)
	for i, vm := range vms {
		p.World.Define(vm, cluster.NodeID(1+i%2))
	}
	p.World.Takes, p.World.Begins = nil, p.begins
	p.Net.device, p.Adjust = p.witness.quorate, p.equip
	p.created = func(o daemon.Options) {
		o.Mirrors.Cluster = withDisks{o.Mirrors.Cluster, p}
		o.Hypervisor.(mirrorHost).process.Listen()
	}
	go func() {
		for ; ctx.Err() == nil; time.Sleep(drbdtest.Tick) {
			p.tick()
		}
	}()
	return p
}

func mirrorConfig(outageTimeout int, vms []string) string {
	nodes := []setup.Node{{Name: "node1", Address: "192.0.2.1", User: "u", Password: "secret"}, {Name: "node2", Address: "192.0.2.2", User: "u", Password: "secret"}}
	head, tail, _ := strings.Cut(string(setup.Recommended("pair", nodes, "/mnt/witness")), `outage_timeout="180"`)
	services := `><vm name="` + strings.Join(vms, `"/><vm name="`) + `"/></rm>`
	return head + fmt.Sprintf(`drbd="manage" outage_timeout="%d"`, outageTimeout) + strings.Replace(tail, "/>", services, 1)
}

// withDisks gives each VM its resource.
type withDisks struct {
	mirror.Cluster
	pair *MirrorPair
}

func (c withDisks) Inventory(ctx context.Context) (mirror.Inventory, error) {
	in, err := c.Cluster.Inventory(ctx)
	in.Disks = map[string][]string{}
	for _, vm := range c.pair.VMs {
		in.Disks[vm] = []string{c.pair.DRBD.Device(vm)}
	}
	return in, err
}

func (p *MirrorPair) begins(h *simhost.Host, service string, _ *simhost.Run) {
	if others := p.World.On(service); len(others) > 0 {
		p.DRBD.Fail("%s starts on node %d while it runs on %v", service, h.ID, others)
	}
	if err := p.DRBD.Host(h.ID).SetGuest(strings.TrimPrefix(service, "vm:"), drbdtest.Writing); err != nil {
		p.DRBD.Fail("%s starts on node %d: %v", service, h.ID, err)
	}
}

func (p *MirrorPair) equip(id cluster.NodeID, o *daemon.Options) {
	host, q := p.DRBD.Host(id), qdiskd{&p.witness, id}
	h := mirrorHost{Hypervisor: o.Hypervisor.(simhost.Hypervisor), pair: p, drbd: host}
	o.Log = slog.New(slog.NewTextHandler(traceLog{p.DRBD}, &slog.HandlerOptions{Level: slog.LevelWarn})).With("on", id)
	h.keeper = &mirror.Keeper{Guest: h.guestRuns, Log: o.Log}
	h.process, h.alive = host.Start(h.keeper)
	o.Hypervisor, o.Mirrors, o.Blocks = h, h.keeper, h.blocks
	devices := bmcs{p.World, p, id}
	o.Fencer, o.FenceRunner, o.Inquirer = devices, devices, devices
	o.EpochStore, o.Witness, o.Quorum, o.SetOutdated, o.Device = q, q, q, q.setOutdated, q.status
	o.Disk, o.Self.Watchdog = new(Disk).Files(), watchdogTime
	p.witness.with(id, func(own, _ *witnessBlock) {
		if own.overridden {
			o.Self.Expected = 1
		}
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	p.servers[id-1] = server{process: h.process, inRing: true, fedAt: p.servers[id-1].fedAt, handover: map[string]cluster.Handover{}}
}

// traceLog adds a daemon's warnings to the log of the model.
type traceLog struct{ pair *drbdtest.Pair }

func (l traceLog) Write(line []byte) (int, error) {
	_, text, _ := strings.Cut(strings.TrimSpace(string(line)), "msg=")
	l.pair.Trace("   %s", text)
	return len(line), nil
}

// Site returns the present faults.
func (p *MirrorPair) Site() Site {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.site
}

// Change adds faults, or ends them.
func (p *MirrorPair) Change(change func(*Site)) {
	p.mu.Lock()
	change(&p.site)
	site := p.site
	p.mu.Unlock()
	p.DRBD.Cable(!site.CableOut)
	for i, h := range site.Hosts {
		p.DRBD.Host(cluster.NodeID(i + 1)).Freeze(h.Frozen)
	}
	p.tick()
}

// Boot starts a node's cmand unless it is running. The host is switched on if necessary.
func (p *MirrorPair) Boot(id cluster.NodeID) {
	if p.Node(id) == nil && !p.Site().Hosts[id-1].Frozen {
		p.Start(id)
		p.tick()
	}
}

// Cut ends a host's power.
func (p *MirrorPair) Cut(id cluster.NodeID) {
	p.DRBD.Host(id).PowerOff()
	p.witness.forget(id)
	p.witness.with(id, func(own, _ *witnessBlock) { own.lease.rebooted = true })
	p.mu.Lock()
	if p.servers[id-1].inRing && !p.parted && p.apartSince.IsZero() {
		p.apartSince = time.Now()
		p.Net.Hang(otherOf(id), true)
	}
	p.servers[id-1], p.site.Hosts[id-1].Frozen = server{}, false
	p.mu.Unlock()
	p.PowerOff(id)
}

// KillDaemon ends a node's cmand as SIGKILL does.
func (p *MirrorPair) KillDaemon(id cluster.NodeID) {
	p.mu.Lock()
	process := p.servers[id-1].process
	p.mu.Unlock()
	if process != nil {
		process.Kill()
		p.Kill(id)
	}
}

func (p *MirrorPair) tick() {
	quorate := p.formRings()
	p.watch(1, quorate.Has(1))
	p.watch(2, quorate.Has(2))
}

// formRings runs corosync and qdiskd, and returns the nodes that have quorum and receive messages.
func (p *MirrorPair) formRings() (quorate cluster.NodeIDs) {
	p.mu.Lock()
	defer p.mu.Unlock()
	a, b := p.site.Hosts[0], p.site.Hosts[1]
	unplugged := p.site.CableOut && (a.SwitchOut || b.SwitchOut)
	switch silent := unplugged || a.Frozen || b.Frozen; {
	case silent && p.apartSince.IsZero():
		p.apartSince = time.Now()
	case !silent && p.servers[0].inRing && p.servers[1].inRing:
		p.apartSince = time.Time{}
	}
	verdictTime := 2 * p.site.WitnessLatency // corosync delays the new membership until qdiskd has decided
	awaitsToken := !p.apartSince.IsZero() && !p.parted && time.Since(p.apartSince) < tokenTime+verdictTime
	p.parted = !p.apartSince.IsZero() && !awaitsToken
	var silent cluster.NodeIDs
	for i, h := range p.site.Hosts {
		id, reaches := cluster.NodeID(i+1), !p.site.WitnessHangs && !h.SwitchOut
		p.witness.beat(id, reaches && p.servers[i].inRing && !h.Frozen, p.site.WitnessLatency)
		together := p.apartSince.IsZero() && p.servers[0].inRing && p.servers[1].inRing
		allPaths := !p.site.CableOut && !a.SwitchOut && !b.SwitchOut && p.site.WitnessLatency == 0
		p.witness.renewShort(id, together, p.site.ShortLease && allPaths)
		if awaitsToken || h.Frozen {
			silent = silent.With(id)
			p.Net.Hang(id, true)
		}
	}
	p.Net.Part(map[cluster.NodeID]int{2: map[bool]int{true: 1}[p.parted]})
	p.Net.Hang(1, silent.Has(1))
	p.Net.Hang(2, silent.Has(2))
	return slices.DeleteFunc(p.Net.quorate(), silent.Has)
}

// watch is a host's watchdog. It also notices a cmand that has exited.
func (p *MirrorPair) watch(id cluster.NodeID, fed bool) {
	if n := p.Node(id); n != nil && n.hasEnded() {
		p.DRBD.Trace("cmand exits on node %d: %v", id, n.Err)
		p.KillDaemon(id)
		p.Net.Leave(id, cluster.NodeDown)
		p.witness.renewShort(id, false, false)
		p.witness.forget(id)
		p.mu.Lock()
		p.servers[id-1].inRing = false
		p.mu.Unlock()
	}
	p.mu.Lock()
	if fed {
		p.servers[id-1].fedAt = time.Now()
	}
	overdue := time.Since(p.servers[id-1].fedAt) > p.limit
	p.mu.Unlock()
	runs := func(vm string) bool { return p.DRBD.Host(id).Guest(vm) != drbdtest.NoGuest }
	lapsed := p.enforceShort(id)
	if (overdue || lapsed) && slices.ContainsFunc(p.VMs, runs) || lapsed && p.Site().Hosts[id-1].Frozen {
		p.DRBD.Trace("the watchdog resets node %d", id)
		p.Cut(id)
	}
}

// Close ends the daemons and the model.
func (p *MirrorPair) Close() {
	p.stop()
	p.Cut(1)
	p.Cut(2)
	p.Cluster.Close()
}
