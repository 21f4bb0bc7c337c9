package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/host/diskuse"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
)

// Executor runs the core's tasks with the drivers, except for the tasks that write state files. It is safe
// for concurrent use, and holds no state of its own. Its drivers are required, except for Network. The simulation
// leaves out the unexported fields.
type Executor struct {
	Fencer   Fencer
	Network  Network // nil in a single-node cluster
	Inquirer Inquirer
	// AbsentGuests may be nil.
	AbsentGuests AbsentGuests
	// Blocks is drbd.Blocks.
	Blocks       func(ctx context.Context, node string, exceptManaged bool) bool
	EpochStore   EpochStore
	Witness      Witness
	Hypervisor   Hypervisor
	Services     Services
	Reset        func(why string) // resets this host, and returns only if that fails
	Records      *vmrecord.Store
	Cipher       vmrecord.Cipher
	RecordStored func(service string)                    // called after a VM's record has been written to disk
	Kept         func(svc *conf.Service) (string, int64) // a VM definition from release 0.2.0; see vmrecord.Keeper.Legacy
	Progress     func(cluster.Migration)                 // called frequently during a migration
	Log          func(text string, args ...any)          // logs routine messages
	Warn         func(text string, args ...any)          // logs problems
	Health       Health
	DiskProgress func(service string, percent int)                           // called frequently during the copy of a disk
	guard        *startGuard                                                 // if nil, the disks of other VMs are not checked
	moves        *diskMoves                                                  // if nil, the members are not asked before a disk move pauses its guest
	keptLocks    func(ctx context.Context, vm string) error                  // may be nil
	mayWait      func(ctx context.Context) bool                              // local.Core.StopsMayWait; if nil, all stop timeouts are exact
	checkChains  func(context.Context, domxml.Domain, vmrecord.Chains) error // may be nil
	syncer       *recordSyncer                                               // if nil, no record is renewed before a stop
	meter        *meter                                                      // if nil, node and VM sizes are not measured
	vmLead       time.Duration                                               // maximum wait of awaitVMs; 0 in simulations, where tasks take no real time
}

// findTime limits one query of the hypervisor.
const findTime = 10 * time.Second

// Execute runs t and returns its result for Core.Ended, which adds the time and the sender. The result is
// nil if there is nothing to report, for example because a probe failed or ctx was canceled.
func (x *Executor) Execute(ctx context.Context, t *local.Task) rgmanager.Event {
	if refusal := x.refuseBusy(ctx, t); refusal != nil {
		return refusal
	}
	if refusal := x.refuseRevived(ctx, t); refusal != nil {
		return refusal
	}
	switch a := t.Action.(type) {
	case local.ProbeBusy:
		return x.probeBusy(ctx, a)
	case local.DiskStep:
		return x.diskStep(ctx, a)
	case rgmanager.Probe:
		return x.probe(ctx, a, t)
	case local.Poll:
		return x.poll(ctx, a, t.Conf)
	case local.Check:
		return x.check(ctx, a, t)
	case rgmanager.Find:
		return x.find(ctx, a, t)
	case local.RefreshRecord:
		return x.refreshRecord(ctx, a, t)
	case rgmanager.StoreRecords:
		return x.storeRecords(a)
	case rgmanager.SendRecords:
		return x.sendRecords(a, t)
	case rgmanager.Start:
		err := x.start(ctx, a, t)
		ev := ended(err, a.Service, "start")
		ev.Unstarted, ev.Declined = errors.Is(err, cluster.ErrUnstarted), errors.As(err, new(declined))
		ev.Lacking = errors.Is(err, cluster.ErrLacking)
		return ev
	case rgmanager.Stop:
		return x.executeStop(ctx, a, t)
	case rgmanager.Resume:
		x.resume(ctx, a, t)
	case rgmanager.Migrate:
		return x.migrate(ctx, a, t.Conf)
	case rgmanager.Convalesce:
		return ended(x.Services.Convalesce(ctx, t.Text, a.Service), a.Service, "start")
	case rgmanager.Fence:
		return x.fence(ctx, a, t.Conf)
	case rgmanager.Inquire:
		return x.inquire(ctx, a, t.Conf)
	case rgmanager.PowerOn:
		return x.powerOn(ctx, a, t.Conf)
	case local.ReadDiskEpoch:
		return x.readDiskEpoch(ctx, a)
	case local.CheckReachable:
		return x.checkReachable(ctx, a)
	case rgmanager.Unfence:
		return x.unfence(ctx, a, t.Conf)
	case local.Compute:
		return a.Do()
	case rgmanager.Evict:
		if a.Reset {
			x.Reset("fault_fencing: this node can neither run nor stop a service")
		}
		if err := x.Fencer.Evict(ctx, a.Victim); err != nil {
			x.Warn("cannot evict a node from the cluster", "node", a.Victim, "err", err)
		}
	default:
		return x.executeGuestTask(ctx, t)
	}
	return nil
}

func (x *Executor) executeStop(ctx context.Context, a rgmanager.Stop, t *local.Task) rgmanager.Done {
	svc := t.Conf.Service(a.Service)
	x.renewBeforeStop(ctx, a)
	if a.Guarded && svc != nil {
		if err := x.guardStop(ctx, a, t.Conf, svc.Name); err != nil {
			return rgmanager.Done{Error: err.Error(), Unstarted: true}
		}
	}
	if a.Restarts && svc != nil {
		if err := x.checkRestart(ctx, t.Conf, svc, len(a.For) == 0); err != nil {
			return rgmanager.Done{Error: "the VM keeps running, because it could not start again: " + err.Error(), Unstarted: true, Declined: true}
		}
	}
	if a.Hard && !t.Isolated && svc != nil && svc.VM == nil {
		x.awaitVMs(ctx, t.Conf)
	}
	orders := cluster.Orders{Requested: a.Requested, EndsUsers: a.EndsUsers}
	defaultTimeout := svc != nil && svc.VM != nil && !svc.VM.StopTimeoutSet
	if a.Requested && defaultTimeout && x.mayWait != nil {
		orders.MayWait = func() bool { return x.mayWait(ctx) }
	}
	err := x.stopFor(cluster.WithOrders(ctx, orders), svc, a.Hard, t.Stop)
	if err == nil && a.Releases && x.keptLocks != nil {
		err = x.keptLocks(ctx, svc.Name)
	}
	ev := ended(err, a.Service, "stop")
	ev.Unstarted = a.Guarded && errors.Is(err, cluster.ErrUnstarted)
	return ev
}

// done converts the error of an operation to its result.
func done(err error) rgmanager.Done {
	if err != nil {
		return rgmanager.Done{Error: err.Error()}
	}
	return rgmanager.Done{}
}

// ended converts the error of an operation on a service to its result. Unlike `done`, it also records which
// resource has failed.
func ended(err error, service, operation string) rgmanager.Done {
	ev := done(err)
	ev.Failure = cluster.FailureOf(err, service, operation)
	return ev
}

// listVMs returns the VMs that the local libvirt knows, by name. If the configuration has no VMs, libvirt
// is not asked and need not run. After an error the map holds only the VMs whose state libvirt did report,
// including undefined ones. Any other VM may be running.
func (x *Executor) listVMs(ctx context.Context, c *conf.Config) (map[string]cluster.VM, error) {
	if !slices.ContainsFunc(c.Services, func(s conf.Service) bool { return s.VM != nil }) {
		return nil, nil
	}
	limited, cancel := context.WithTimeout(ctx, findTime/2)
	defer cancel()
	list, err := x.Hypervisor.List(limited)
	vms := map[string]cluster.VM{}
	for _, m := range list {
		vms[m.Name] = m
	}
	if err != nil {
		// Query the VMs individually, because a single VM with a hung disk blocks the whole listing.
		_ = x.askEach(ctx, c.Services, vms) // err already reports that the map may be incomplete
	}
	return vms, err
}

// askEach queries each VM by name, and adds each VM for which libvirt answers to the map machines.
func (x *Executor) askEach(ctx context.Context, services []conf.Service, vms map[string]cluster.VM) error {
	var mu sync.Mutex
	var wg sync.WaitGroup
	errs := make([]error, len(services))
	for i, svc := range services {
		if svc.VM == nil {
			continue
		}
		wg.Go(func() {
			m, _, err := x.Hypervisor.VM(ctx, svc.Name)
			mu.Lock()
			defer mu.Unlock()
			if errs[i] = err; err == nil {
				vms[svc.Name] = m
			}
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// maxQueriesByName is the maximum number of services that a Find queries by name instead of listing all VMs. Each
// such query needs its own connection to libvirtd.
const maxQueriesByName = 4

// queriedVMs is like Executor.listVMs, but avoids a full listing if the Find asks for only a few
// services. Every start has its own Find, and a listing makes several calls for each VM of the node and waits
// for those that are starting.
func (x *Executor) queriedVMs(ctx context.Context, a rgmanager.Find, c *conf.Config) (map[string]cluster.VM, error) {
	if len(a.Services) > maxQueriesByName {
		return x.listVMs(ctx, c)
	}
	var queried []conf.Service
	for _, q := range a.Services {
		if svc := c.Service(q.Service); svc != nil {
			queried = append(queried, *svc)
		}
	}
	vms := map[string]cluster.VM{}
	return vms, x.askEach(ctx, queried, vms)
}

// isResourceGroup reports whether a Find asks for a <service> rather than a <vm>.
func isResourceGroup(q rgmanager.FindQuery) bool { return !strings.HasPrefix(q.Service, "vm:") }

// probe reports which services run on this node. It returns nil if it cannot tell.
func (x *Executor) probe(ctx context.Context, a rgmanager.Probe, t *local.Task) rgmanager.Event {
	x.Health.AwaitFirst(ctx)
	// First stop the resources that were started outside the cluster. This must precede the listing of the
	// VMs, because one of the resources may be libvirtd.
	if err := x.Services.Settle(ctx, t.Text); err != nil {
		x.Warn("cannot determine which services run on this node; it receives no services until the probe succeeds", "err", err)
		return nil
	}
	vms, reportErr := x.listVMs(ctx, t.Conf)
	err := reportErr
	if len(vms) > 0 && errors.Is(err, context.DeadlineExceeded) {
		err = nil // libvirt answers, except for a VM whose disk hangs
	}
	if err != nil {
		x.Warn("cannot determine which VMs run on this node; it receives no VMs until libvirtd answers", "err", err)
		if a.VMsOptional && ctx.Err() == nil {
			return rgmanager.Probed{Op: a.Op, Running: slices.Sorted(slices.Values(x.Services.Running())), VMsUnknown: true, OffVMs: x.offVMs(ctx, a, t.Conf)}
		}
		return nil
	}
	ev := rgmanager.Probed{Op: a.Op, Running: x.Services.Running()}
	for i := range t.Conf.Services {
		svc := &t.Conf.Services[i]
		if svc.VM == nil {
			continue
		}
		m, reported := vms[svc.Name]
		if reportErr != nil && !reported {
			x.Warn("libvirt cannot report the state of a VM; assuming that it runs on this node", "service", svc.FullName(), "err", reportErr)
			m.Running = true
		}
		if m.Running && (!reported || m.InTransition()) {
			ev.Starting = append(ev.Starting, svc.FullName())
		}
		if m.Running {
			ev.Running = append(ev.Running, svc.FullName())
		}
	}
	for name, m := range vms {
		svc := conf.Service{Type: "vm", Name: name, VM: &conf.VM{}}
		if m.Running && t.Conf.Service(svc.FullName()) == nil && x.keeper(t.Conf).Definition(&svc) != "" {
			// The VM is not in cluster.conf, but its stored definition shows that the cluster once managed
			// it.
			ev.Running = append(ev.Running, svc.FullName())
		}
	}
	ev.Measurement = x.measureForStart(ctx, t.Conf, func(string) bool { return true })
	slices.Sort(ev.Running)
	return ev
}

// poll lists the running <service>s, and reads the state of the VM a.Machine, or of all VMs if that is empty.
func (x *Executor) poll(ctx context.Context, a local.Poll, c *conf.Config) rgmanager.Event {
	seen := local.Polled{Services: x.Services.Running()}
	if a.VM == "" {
		seen.VMs, seen.Err = x.listVMs(ctx, c)
	} else if m, found, err := x.Hypervisor.VM(ctx, a.VM); found {
		seen.VMs = map[string]cluster.VM{a.VM: m}
	} else {
		seen.Err = err
	}
	for i := range c.Services {
		svc := &c.Services[i]
		if polled := svc.VM != nil && cmp.Or(a.VM, svc.Name) == svc.Name; !polled || seen.VMs[svc.Name].Running {
			continue
		}
		if seen.Err == nil && x.Hypervisor.Emigrated(ctx, svc.Name) {
			seen.Emigrated = append(seen.Emigrated, svc.FullName())
		}
		if x.staysOff(ctx, svc) {
			seen.ShutDown = append(seen.ShutDown, svc.FullName())
		}
	}
	return seen
}

// find reports whether the given services run on this node.
func (x *Executor) find(ctx context.Context, a rgmanager.Find, t *local.Task) rgmanager.Event {
	c := t.Conf
	var unsettled error
	if slices.ContainsFunc(a.Services, isResourceGroup) {
		unsettled = x.Services.Settle(ctx, t.Text) // a newly added service may run here until its initial stop ends
	}
	uses := x.deviceUses(ctx, a, t.Text)
	vms, off, err := x.findVMs(ctx, a, c)
	vmUses := x.vmUses(ctx, a, c, vms)
	ctx, cancel := context.WithTimeout(ctx, findTime)
	defer cancel()
	var unmanaged []diskuse.VM
	if x.guard != nil {
		unmanaged = x.guard.use.Unmanaged(ctx, c)
	}
	var ev rgmanager.Found
	if len(off) == 0 {
		ev.Measurement = x.measureForStart(ctx, c, func(service string) bool {
			return slices.ContainsFunc(a.Services, func(q rgmanager.FindQuery) bool { return q.Service == service })
		})
	}
	for _, q := range a.Services {
		seen := rgmanager.FindResult{Op: q.Op}
		switch svc := c.Service(q.Service); {
		case svc == nil:
		case svc.VM == nil && unsettled != nil:
			seen.Error = unsettled.Error()
		case svc.VM == nil:
			seen.DeviceUses = uses[q.Service]
			if slices.Contains(x.Services.Running(), q.Service) {
				if seen.Running = x.Services.Whole(q.Service); !seen.Running {
					seen.Error = "some of its resources may still be running"
				}
			}
		default:
			noteUses(&seen, vmUses[q.Service])
			m, reported := vms[svc.Name]
			if seen.Unasked = off[svc.Name]; err != nil && !reported && !seen.Unasked {
				seen.Error = err.Error()
				break
			}
			seen.Running, seen.Defined = m.Running, m.Defined
			switch {
			case m.InTransition() && m.Reason == "migrating":
				seen.Running, seen.Error = false, "the VM is being migrated"
			case m.InTransition():
				seen.Starting = true
			case !m.Running && !seen.Unasked:
				seen.Emigrated = x.Hypervisor.Emigrated(ctx, svc.Name)
				seen.Undefined = q.Returned && !m.Defined && x.keeper(c).NeedsDefinition(svc)
				if q.Saved && m.Defined {
					seen.Saved = x.savedMemory(ctx, *svc, q.Added)
				}
			}
			if len(unmanaged) > 0 {
				seen.DiskUser = x.guard.use.UserAmong(ctx, c, svc, unmanaged)
			}
		}
		ev.Services = append(ev.Services, seen)
	}
	return ev
}

// deviceUses returns what uses the file systems of the queried <service>s that do not run on this node.
func (x *Executor) deviceUses(ctx context.Context, a rgmanager.Find, text string) map[string][]cluster.DeviceUse {
	services, running := map[string]cluster.Orders{}, x.Services.Running()
	for _, q := range a.Services {
		if isResourceGroup(q) && !slices.Contains(running, q.Service) {
			services[q.Service] = cluster.Orders{Devices: q.Devices}
		}
	}
	if len(services) == 0 {
		return nil
	}
	return x.Services.DeviceUses(ctx, text, services)
}

// errRemoved is the error for a service that a new configuration has just removed.
var errRemoved = errors.New("the service is no longer in cluster.conf")

// start starts a VM through libvirt, or a <service> through its agents.
func (x *Executor) start(ctx context.Context, a rgmanager.Start, t *local.Task) error {
	svc := t.Conf.Service(a.Service)
	switch {
	case svc == nil:
		return errRemoved
	case svc.VM == nil:
		return x.Services.Start(cluster.WithOrders(ctx, cluster.Orders{Devices: a.Devices, Sizes: a.Sizes, InPlace: a.InPlace}), t.Text, svc.FullName())
	case a.Awaits:
		return x.Hypervisor.AwaitStart(ctx, *svc, x.keeper(t.Conf).Definition(svc))
	}
	if err := x.gate(ctx, a.Service); err != nil {
		return err
	}
	if x.guard != nil {
		if err := x.guard.checkDisks(ctx, t.Conf, a.Service); err != nil {
			return err
		}
	}
	return x.startVM(cluster.WithOrders(ctx, cluster.Orders{Resumes: a.Resumes}), *svc, a, t.Conf)
}

// stop stops a VM through libvirt, or a <service> through its agents.
func (x *Executor) stop(ctx context.Context, svc *conf.Service, hard bool) error {
	switch {
	case svc == nil:
		return errRemoved
	case svc.VM == nil:
		return x.Services.Stop(ctx, svc.FullName(), hard)
	case hard:
		return x.Hypervisor.Destroy(ctx, svc.Name)
	}
	return x.Hypervisor.Stop(ctx, *svc)
}

// vmLead is the longest time for which a node without quorum delays the stop of a <service>.
const vmLead = 3 * time.Second

// awaitVMs waits briefly until no managed VM runs on this node. That gives the VMs time to be destroyed
// before the stop of a <service> takes away libvirtd or their storage.
func (x *Executor) awaitVMs(ctx context.Context, c *conf.Config) {
	ctx, cancel := context.WithTimeout(ctx, min(x.vmLead, c.InquorateTimeout/10))
	defer cancel()
	for ctx.Err() == nil {
		vms, _ := x.listVMs(ctx, c) // without libvirtd there is nothing to wait for
		if !slices.ContainsFunc(c.Services, func(s conf.Service) bool { return s.VM != nil && vms[s.Name].Running }) {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// check checks the health of a VM or a <service>.
func (x *Executor) check(ctx context.Context, a local.Check, t *local.Task) rgmanager.Event {
	svc := t.Conf.Service(a.Service)
	if svc == nil {
		return local.Checked{Err: fmt.Errorf("%s is not configured", a.Service)}
	}
	var health cluster.Health
	var err error
	if svc.VM != nil {
		health, err = x.checkVM(ctx, a, *svc)
		health.ByGuest = !health.OK && !health.ProgramFailed && x.staysOff(ctx, svc)
	} else {
		health, err = x.Services.Check(ctx, t.Text, a.Service)
	}
	return local.Checked{Health: health, Err: err}
}
