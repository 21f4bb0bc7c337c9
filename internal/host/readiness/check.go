package readiness

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/sys/netlink"
)

const (
	workers        = 4                      // concurrent checks; below libvirtd's max_workers, so that it can still start VMs
	vmTimeout      = 20 * time.Second       // time after which the check of a VM is abandoned
	accessLimit    = 5 * time.Second        // time after which storage counts as hung
	searchTime     = 250 * time.Millisecond // ChainCheck.Search; a start searches for longer
	storageTimeout = 100 * time.Millisecond // how long a check waits for storage before another check may run in its place
)

// diskCheck is the value of Problem.Check for the problems of a VM's definition and storage.
const diskCheck = "disks"

// Check examines the VMs of a request and returns within its timeout. It abandons system calls that are
// blocked on hung storage, so a daemon should call it in a child process.
func Check(ctx context.Context, n Node, req Request) Report {
	ctx, cancel := context.WithTimeout(ctx, req.Timeout)
	defer cancel()
	hooks := n.hooks()
	r := &round{Node: n, req: req, slots: make(chan struct{}, workers),
		survey: &storage.Survey{Root: n.Root, Hung: req.Hung, Limit: min(accessLimit, req.Timeout/3)},
		report: Report{Problems: map[string]Problems{}, Uses: map[string][]Target{}, Devices: map[string][]string{}, Hooks: len(hooks) > 0,
			CPU: HostCPU(n.Root), Passthrough: map[string]bool{}, Services: map[string]cluster.ServiceFacts{}}}
	if req.Live != "" {
		r.Definition = func(conf.Service) (string, error) { return req.Live, nil }
	}
	r.links = sync.OnceValues(n.readLinks)
	r.noteWiring(hooks)
	var wg sync.WaitGroup
	for _, svc := range req.VMs {
		c := &vmCheck{round: r, svc: svc, slot: new(atomic.Bool), result: &result{}}
		c.takeSlot(ctx)
		wg.Go(func() { c.runInTime(ctx) })
	}
	wg.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.report
}

// round is the state of one call of Check.
type round struct {
	Node
	req    Request
	survey *storage.Survey
	slots  chan struct{} // semaphore; holds a token for each running check that is not waiting for storage
	cache  sync.Map      // results of lookups; see `cached`
	links  func() (netlink.Links, error)

	mu     sync.Mutex // guards `report` and the result of every vmCheck
	report Report
}

// result holds the problems and probe targets that the check of a VM has found so far.
type result struct {
	problems    Problems
	uses        []Target
	blockPaths  []string
	passthrough bool
	guest       *Guest // set for a running VM that may migrate
	facts       *cluster.ServiceFacts
}

// vmCheck is the examination of one VM.
type vmCheck struct {
	*round
	*result
	svc      conf.Service
	slot     *atomic.Bool // set while the check holds one of the round's slots
	document *domxml.Document
	domain   *domxml.Domain // the parsed <domain> of `document`
	libvirt  Libvirt
	subject  string // value of Problem.Check for the problems of the current step
	// targetsOnly makes the check record probe targets but no problems. It is set for an optional disk
	// and for the XML of the running VM, because a start needs neither.
	targetsOnly bool
}

func (c *vmCheck) takeSlot(ctx context.Context) {
	select {
	case c.slots <- struct{}{}:
		c.slot.Store(true)
	case <-ctx.Done():
	}
}

func (c *vmCheck) freeSlot() {
	if c.slot.Swap(false) {
		<-c.slots
	}
}

// onStorage runs an operation that may block on storage. If the call takes longer than `storageTimeout`, the check
// releases its worker slot until the call returns, so that other VMs are not delayed.
func (c *vmCheck) onStorage(ctx context.Context, access func()) {
	freed := make(chan struct{})
	timer := time.AfterFunc(storageTimeout, func() { c.freeSlot(); close(freed) })
	if access(); !timer.Stop() {
		<-freed
		c.takeSlot(ctx)
	}
}

func (c *vmCheck) runInTime(ctx context.Context) {
	defer c.freeSlot()
	done := make(chan struct{})
	if ctx.Err() == nil {
		go func() { c.run(ctx); c.freeSlot(); close(done) }()
	}
	late := Problems{{Severity: cluster.Unknown, Check: diskCheck, Text: "the check timed out because storage or libvirtd does not respond", Command: "dmesg | tail; virsh list"}}
	select {
	case <-done:
		late = nil
	case <-ctx.Done():
	case <-time.After(vmTimeout):
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.passthrough {
		c.report.Passthrough[c.svc.FullName()] = true
	}
	if len(c.blockPaths) > 0 {
		c.report.Devices[c.svc.FullName()] = slices.Clone(c.blockPaths)
	}
	if c.facts != nil {
		c.report.Services[c.svc.FullName()] = *c.facts
	}
	if c.guest != nil {
		c.report.addGuest(*c.guest, c.svc.FullName())
	}
	// If the VM both writes to and reads from a mount, the read-write probe suffices, so drop the read-only
	// need.
	covered := func(n cluster.Need) bool {
		return n.ReadOnly && slices.ContainsFunc(c.uses, func(t Target) bool { return t.Need == n.Object() })
	}
	if all := slices.DeleteFunc(slices.Concat(c.problems, late), func(p Problem) bool { return covered(p.Need) }); len(all) > 0 {
		c.report.Problems[c.svc.FullName()] = all
	}
	if uses := slices.DeleteFunc(slices.Clone(c.uses), func(t Target) bool { return covered(t.Need) }); len(uses) > 0 {
		c.report.Uses[c.svc.FullName()] = uses
	}
}

func (c *vmCheck) run(ctx context.Context) {
	if c.svc.VM == nil {
		c.service(ctx)
		return
	}
	if !c.connect(ctx) {
		return
	}
	if len(c.req.Guests) > 0 {
		c.guestFits(ctx)
		return
	}
	if !c.readDefinition(ctx) {
		return
	}
	for _, step := range []struct {
		subject string
		check   func(context.Context)
	}{
		{"processors", c.platform}, {"bridges", c.networks}, {"secrets", c.secrets},
		{diskCheck, c.storage}, {"devices", c.devices}, {"devices", c.references}, {"libvirt", c.instance}, {"ssh", c.login},
	} {
		c.subject = step.subject
		step.check(ctx)
	}
}

// connect reports whether the VM's libvirtd responds.
func (c *vmCheck) connect(ctx context.Context) bool {
	c.subject = "libvirt"
	err := errors.Join(c.svc.VM.StartRefusals()...)
	if err == nil {
		c.libvirt, err = c.Libvirt(c.svc)
	}
	if err != nil {
		c.add(need("configuration", c.svc.Name), cluster.Blocker, "ccs_tool check", causeConfiguration, err)
		return false
	}
	t := libvirtTarget(c.svc.VM)
	if t.Need.Name != "" { // HostTargets already includes the default libvirtd
		c.use(t)
	}
	if slices.Contains(c.req.Hung, t.Need) {
		c.add(t.Need, cluster.Hung, "virsh list", causeOutage, storage.Hang(t))
		c.add(cluster.Need{}, cluster.Unknown, "virsh list", causeDefinitionUnchecked)
		return false
	}
	uuid, err := cached(c, "host UUID", "", func() (string, error) { return c.libvirt.HostUUID(ctx) })
	if c.note(libvirtProblem(c.Root, t, err)); err != nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.report.HostUUID = uuid
	return true
}

// definitionResponds reports whether the storage that may hold the VM's XML file responds.
func (c *vmCheck) definitionResponds(ctx context.Context) bool {
	for _, path := range append(filepath.SplitList(c.svc.VM.Path), c.svc.VM.XMLFile) {
		if c.req.Live == "" && filepath.IsAbs(path) && c.isOutage(c.stat(ctx, path)) {
			return false
		}
	}
	return true
}

func (c *vmCheck) readDefinition(ctx context.Context) bool {
	c.subject = diskCheck
	command, definition := "virsh dumpxml "+quote(c.svc.Name)+"; virsh define FILE", need("definition", c.svc.Name)
	if !c.definitionResponds(ctx) {
		c.add(cluster.Need{}, cluster.Unknown, command, causeDefinitionUnchecked)
		return false
	}
	text, err := c.Definition(c.svc)
	if text == "" && err == nil {
		if text, err = c.libvirt.Definition(ctx, c.svc.Name, false); err != nil {
			// A missing definition is not a blocker, because a start also asks the other nodes for one.
			c.add(cluster.Need{}, cluster.Unknown, command, causeNoDefinition, err, quote(c.svc.FullName()))
			return false
		}
	}
	if err == nil {
		c.document, err = domxml.Open(text)
	}
	if err != nil {
		c.add(definition, cluster.Blocker, command, causeBadDefinition, err)
		return false
	}
	if c.domain = &c.document.Domain; c.domain.Name != c.svc.Name {
		c.add(definition, cluster.Blocker, command, causeOtherName, c.domain.Name)
	}
	return true
}

func need(kind, name string) cluster.Need {
	return cluster.Need{Kind: cluster.NeedKind(kind), Name: name}
}

// quotedKinds are the kinds of needs whose names are quoted in messages, because they can be ordinary
// words.
var quotedKinds = []cluster.NeedKind{"storage pool", "volume", "network", "network filter", "machine type"}

// describe formats a need for a message, as its kind followed by its name. The kind must be a noun.
func describe(n cluster.Need) string {
	if slices.Contains(quotedKinds, n.Kind) {
		return fmt.Sprintf("%s %q", n.Kind, n.Name)
	}
	return string(n.Kind) + " " + n.Name
}

func (c *vmCheck) add(n cluster.Need, s cluster.Severity, command string, why cause, values ...any) {
	c.note(why.problem(n, s, c.subject, command, values...))
}

// note records a problem unless it is nil.
func (c *vmCheck) note(p *Problem) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p != nil && !c.targetsOnly && !slices.Contains(c.problems, *p) {
		c.problems = append(c.problems, *p)
	}
}

// use records targets that must be probed continuously.
func (c *vmCheck) use(targets ...Target) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range targets {
		if i := slices.IndexFunc(c.uses, func(u Target) bool { return u.Need == t.Need }); i < 0 {
			c.uses = append(c.uses, t)
		} else {
			u := &c.uses[i]
			if u.Locked = u.Locked || t.Locked; len(u.Abandoned) > 0 && len(t.Abandoned) > 0 {
				u.Abandoned = append(u.Abandoned, t.Abandoned...)
			} else {
				u.Abandoned = nil
			}
		}
	}
}

// isOutage reports whether err is a *storage.Outage, and if so records it as a problem.
func (c *vmCheck) isOutage(err error) bool {
	outage, ok := errors.AsType[*storage.Outage](err)
	if ok {
		c.use(outage.Target) // keep probing, so that the recovery is noticed
		c.note(storageProblem(outage.Target, outage))
	}
	return ok
}

// require records the error of a lookup as a problem with the need n. It reports whether err is nil.
func (c *vmCheck) require(err error, n cluster.Need, command string) bool {
	return c.requireAs(cluster.Blocker, err, n, command)
}

// requireAs is like require, but gives an unmet need the severity s instead of Blocker.
func (c *vmCheck) requireAs(s cluster.Severity, err error, n cluster.Need, command string) bool {
	if unmet, ok := errors.AsType[Unmet](err); ok {
		c.add(n, s, command, causeUnmet, describe(n), unmet)
	} else if err != nil && !c.isOutage(err) {
		c.add(n, cluster.Unknown, "", causeNotChecked, describe(n), err)
	}
	return err == nil
}

// cached memoizes a lookup for one round, keyed by the VM's hypervisor URI, `question` and `about`. Caching
// pays because VMs share most of their requirements.
func cached[K comparable, T any](c *vmCheck, question string, about K, ask func() (T, error)) (T, error) {
	once, _ := c.cache.LoadOrStore([...]any{c.svc.VM.HypervisorURI, question, about}, sync.OnceValues(ask))
	return once.(func() (T, error))()
}

func cachedError[K comparable](c *vmCheck, question string, about K, ask func() error) error {
	_, err := cached(c, question, about, func() (struct{}, error) { return struct{}{}, ask() })
	return err
}
