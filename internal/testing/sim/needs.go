package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"fangnetz/internal/admin/scenario"
	"fangnetz/internal/admin/simhost"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/core/local"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/vmrecord"
)

// probeInterval is the time between the health probes of a host, in milliseconds.
const probeInterval = 10_000

// NewFaults adds late, failing and hanging storage, old copies of disks and lost uplinks to the schedule of New, on one
// node or on all. Most of these schedules set fault_timeout.
func NewFaults(seed uint64) *Schedule {
	p, r := New(seed), rand.New(rand.NewPCG(seed, 3<<32))
	if r.IntN(2) == 0 { // without other faults, fault_timeout can expire
		p.Commands = slices.DeleteFunc(p.Commands, func(Command) bool { return r.IntN(4) > 0 })
	}
	if r.IntN(4) > 0 {
		p.settings.limits += fmt.Sprintf(` fault_timeout="%d" fault_fencing="%d"`, 1+r.IntN(40), min(1, r.IntN(4)))
		if len(p.settings.fencing) == 0 {
			p.settings.fencing = []string{"power"}
		}
	}
	if r.IntN(3) == 0 {
		p.settings.limits += fmt.Sprintf(` failback_delay="%d"`, 1+r.IntN(40))
	}
	g := generator{r: r, set: p.settings}
	for range 1 + r.IntN(4) {
		at := pick(r, 0, between(r, 0, 100_000), between(r, 0, 100_000))
		if r.IntN(8) == 0 {
			p.add(at, "pause "+g.service()+" watchdog")
			continue
		}
		need, nodes := pick(r, "disk", "io", "io", "storage", "storage", "uplink", "sharing", "mount"), []string{g.node()}
		if r.IntN(3) == 0 {
			nodes = g.allNodes()
		}
		if r.IntN(2) == 0 { // so that the node has healthy VMs too
			for _, svc := range p.settings.services {
				p.add(max(8000, at-12_000), fmt.Sprintf("migrate vm:%s on %s at %[2]s", svc.name, nodes[0]))
			}
		}
		vms := pick(r, g.service(), "vm:a vm:c", "")
		p.add(at, fmt.Sprintf("break %s %s %s", need, strings.Join(nodes, " "), vms))
		if r.IntN(3) == 0 { // before a probe has noticed
			p.add(at+between(r, 0, probeInterval), pick(r, "relocate", "restart", "disable")+" "+g.service()+" at "+g.node())
		}
		if r.IntN(3) == 0 {
			p.add(at+between(r, 0, 2*probeInterval), pick(r, "relocate", "migrate")+" "+g.service()+" on "+nodes[0]+" at "+g.node())
		}
		end := at + pick(r, between(r, 1000, 120_000), between(r, 30_000, 55_000))
		for _, node := range nodes {
			p.add(end+between(r, 0, pick[int64](r, 0, 30_000)), fmt.Sprintf("repair %s %s %s", need, node, vms))
		}
	}
	if r.IntN(3) == 0 {
		p.add(0, "break unlock "+strings.Join(g.allNodes(), " "))
	}
	return p
}

func (g generator) allNodes() (names []string) {
	for _, id := range g.set.nodes {
		names = append(names, nodeName(id))
	}
	return names
}

// add inserts a command in the order of time.
func (p *Schedule) add(at int64, line string) {
	c, err := scenario.Parse(line)
	if err != nil {
		panic(err) // a bug of the generator
	}
	p.Commands = append(p.Commands, Command{at, c})
	slices.SortStableFunc(p.Commands, func(a, b Command) int { return int(a.At - b.At) })
}

// outage is the latest period in which a VM could not have worked on a host.
type outage struct{ since, until int64 }

const ongoing = 1 << 62

// setNeed breaks or repairs a need of some VMs, or of all if none is named.
func (h *host) setNeed(need string, broken bool, services []string) {
	if len(services) == 0 {
		for _, name := range allVMs {
			services = append(services, "vm:"+name)
		}
	}
	for _, name := range services {
		if h.Broken(name, falseAlarms...) {
			h.s.falseAlarmAt[name] = h.s.now
		}
	}
	if need == "storage" && broken {
		h.trapStarts(services)
	}
	h.SetNeed(need, broken, services...)
	for _, name := range services {
		switch o, out := h.outages[name], h.Broken(name, "io", "storage", "uplink"); {
		case out && o.until != ongoing:
			h.outages[name] = outage{h.s.now, ongoing}
		case !out && o.until == ongoing:
			h.outages[name] = outage{o.since, h.s.now}
		}
	}
}

// pause has libvirt pause a VM that runs on the host.
func (h *host) pause(name string, fault cluster.Fault) {
	r := h.Runs[name]
	if r == nil || r.Health.Fault != "" || !isVM(name) {
		return
	}
	h.s.trace(h.ID, "machine %s is paused: %s", vmOf(name), fault)
	r.Health = cluster.Health{OK: true, Fault: fault, Detail: "paused, " + string(fault)}
	if vm := h.VMState(name); h.proc != nil && h.rng.IntN(4) > 0 {
		vm.State = "paused"
		h.proc.changed(vm)
	}
}

// monitor probes the host for as long as the process lives. Guests notice I/O errors as often.
func (p *process) monitor() {
	if p.dead {
		return
	}
	for _, name := range p.h.Names() {
		if p.h.Broken(name, "io") && !p.h.Runs[name].Idle && !p.h.s.reportsErrors[name] {
			p.h.pause(name, cluster.FaultIO)
		}
	}
	p.AwaitFirst(context.Background())
	p.h.s.after(probeInterval, p.monitor)
}

// AwaitFirst implements daemon.Health. It publishes what the probes find now.
func (p *process) AwaitFirst(context.Context) {
	if now := p.h.probed(); !p.dead && !now.Equal(p.health) {
		p.health = now
		p.input(func() []local.Effect { return p.core.SetHealth(p.h.s.time(), now) })
	}
}

// probed returns what the probes of a host find. Only the record of an earlier run shows that a copy is old.
func (h *host) probed() cluster.NodeHealth {
	report := h.Health()
	if i := slices.IndexFunc(report.Problems, func(p cluster.Problem) bool { return p.Need.Kind == cluster.NeedCurrentDisk }); i >= 0 {
		old := &report.Problems[i]
		if old.Services = slices.DeleteFunc(old.Services, func(name string) bool { return h.s.lastRan[name] == nil }); len(old.Services) == 0 {
			report.Problems = slices.Delete(report.Problems, i, i+1)
		}
	}
	return report
}

// Gate implements daemon.Health.
func (p *process) Gate(ctx context.Context, service string) *cluster.Problem {
	if !p.h.Broken(service, "storage", "slow-probe") {
		return nil
	}
	p.AwaitFirst(ctx)
	return &cluster.Problem{Severity: cluster.Hung, Text: "the storage does not respond"}
}

// AbandonedMedia implements daemon.Health. The simulated guests have no CD drive.
func (p *process) AbandonedMedia(string) []string { return nil }

// CheckNow implements daemon.Health.
func (p *process) CheckNow(ctx context.Context, _ string, nodes cluster.NodeIDs, _ string) map[cluster.NodeID]cluster.NodeHealth {
	reports := map[cluster.NodeID]cluster.NodeHealth{}
	for _, id := range nodes {
		if h := p.h.s.host(id); h != nil && h.proc != nil {
			reports[id] = h.Health()
			p.h.s.after(0, func() { // the probes are an input of another process
				if h.proc != nil {
					h.proc.AwaitFirst(ctx)
				}
			})
		}
	}
	return reports
}

// blockable is a libvirtd that fails the simulation if it is sent to hung storage. Only a node that
// leaves or has lost its quorum may stop a running VM then, because it has no choice.
type blockable struct {
	simhost.Hypervisor
	s       *Sim
	mayStop bool
}

func (b blockable) touch(what, name string) {
	if b.Broken("vm:"+name, "storage") {
		b.s.fail("I16", "node %d asks libvirtd to %s %s, whose storage hangs", b.ID, what, name)
	}
}

func (b blockable) StartFrom(ctx context.Context, svc conf.Service, record vmrecord.Record) error {
	b.touch("start", svc.Name)
	start := func() error { return b.startNow(ctx, svc, record) }
	if h := b.s.host(b.ID); h.blocksStarts && !h.Muted() && !h.VMState(svc.FullName()).Running {
		return h.startLate(svc.FullName(), start)
	}
	return start()
}

func (b blockable) startNow(ctx context.Context, svc conf.Service, record vmrecord.Record) error {
	ran := b.Runs[svc.FullName()] != nil
	err := b.Hypervisor.StartFrom(ctx, svc, record)
	if !ran {
		b.s.checkNewestCopy(b.Host, svc.FullName(), len(record.Disks) > 0)
	}
	return err
}

func (b blockable) Migrate(ctx context.Context, svc conf.Service, node string, progress func(cluster.Progress)) (bool, error) {
	b.touch("migrate", svc.Name)
	p := b.s.host(b.ID).proc
	to := b.s.hosts[slices.IndexFunc(b.s.hosts, func(h *host) bool { return nodeName(h.ID) == node })]
	refusal := to.Refusal(svc.FullName(), b.Host) // a cmand that has died had checked the target before
	if p != nil {                                 // package hypervisor calls this guard too
		move := daemon.Move{Service: svc.FullName(), From: b.ID, To: cluster.NodeIDs{to.ID}, Live: "<domain/>"}
		refusal = daemon.GuardMove(ctx, p, p.core.Conf(), move)
	}
	if refusal != nil && b.Runs[svc.FullName()] != nil {
		return true, refusal
	}
	ran := to.Runs[svc.FullName()] != nil
	here, err := b.Hypervisor.Migrate(ctx, svc, node, progress)
	if !ran && to.Runs[svc.FullName()] != nil {
		b.s.noteRunEnded(location{svc.FullName(), b.ID})
		b.s.checkArrival(b.s.host(b.ID), to, svc.FullName())
	}
	return here, err
}

func (b blockable) Stop(ctx context.Context, svc conf.Service) error {
	if b.Runs[svc.FullName()] != nil && !b.s.exempt(i16Stop, subject{unavoidable: b.mayStop}) {
		b.touch("stop", svc.Name)
	}
	return b.Hypervisor.Stop(ctx, svc)
}

// mustStop reports whether a stop has no alternative: the node leaves, or the VM has no owner.
func (p *process) mustStop(service string) bool {
	s := p.core.Manager().Services[service]
	return s == nil || s.Job == nil || s.Job.Kind == "leave" || s.Job.From != p.h.ID
}
