package local

import (
	"slices"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/vmrecord"
)

// RefreshRecord is the task that rereads a VM's state from this node's libvirt and compares it with the VM's
// replicated record. This package calls that a refresh. The task's result is Refreshed.
type RefreshRecord struct {
	On      cluster.NodeID
	Service string
	Role    cluster.RecordRole
	// Thorough is cluster.Orders.Thorough.
	Thorough bool
}

// Node returns the node that runs the task.
func (a RefreshRecord) Node() cluster.NodeID { return a.On }

func (a RefreshRecord) String() string { return "refresh record of " + a.Service }

// Refreshed is the result of RefreshRecord.
type Refreshed struct {
	rgmanager.Event                         // always nil; the result is never multicast
	Change          rgmanager.RecordChanged // its Hash is empty if nothing has changed
	Next            vmrecord.NextRefresh
	Err             error
}

// NeedsRecord returns the VM record that should have arrived before the task is executed. The caller waits
// for the record for a limited time. The version is zero if the task needs none.
func (t *Task) NeedsRecord() (service string, version cluster.RecordVersion) {
	// If no member has the record, waiting is pointless. The waiting task would also count against the
	// limit of concurrent starts, and so delay other VMs.
	if t.recordLost {
		return "", cluster.RecordVersion{}
	}
	switch a := t.Action.(type) {
	case rgmanager.Start:
		return a.Service, a.Record.Version
	case RefreshRecord:
		return a.Service, a.Role.Version
	}
	return "", cluster.RecordVersion{}
}

// These constants limit the number of concurrent refreshes (RefreshRecord tasks). A refresh counts against the
// limits until its change has been delivered, so that the limits keep the corosync channel free for
// heartbeats. The higher limit applies if an operation waits for the refresh.
const (
	maxRefreshes        = 2
	maxAwaitedRefreshes = 8
)

// vmRecords is the Core's state for the replication of VM records (package vmrecord).
type vmRecords struct {
	stored    map[string]cluster.RecordVersion // versions on this node's disk, by service
	reporting bool                             // this node's list of stored records was sent and is not delivered yet
	storing   int                              // number of StoreRecords tasks in progress
	watched   map[string]*watchedVM            // VMs of which this node's libvirt may have state
	reports   reportQueue
	waiters   []*refreshWaiter
}

// watchedVM serializes the RefreshRecord tasks of one VM, so that its changes are multicast in order.
type watchedVM struct {
	dirty    bool               // libvirt may differ from the record
	role     cluster.RecordRole // this node's role at the last refresh
	repeat   bool               // the last refresh could not compare libvirt with the record
	firmware bool               // see rgmanager.FindResult.Firmware
	thorough bool               // the next refresh serves a sync
	revision uint64             // cluster.VM.Revision at the last status check
	task     *Task              // the refresh in progress
	proposed bool               // the change that a refresh found was sent and is not delivered yet
	failure  string             // error of the last refresh; empty after a success
}

// refreshWaiter delays a callback until the current state of some VMs has been multicast.
type refreshWaiter struct {
	pending map[string]*Task // awaited refreshes, by service; a value is nil until its refresh begins
	failed  map[string]error
	then    func(failed map[string]error)
}

// touch records that the state of a VM on this node may have changed.
func (c *Core) touch(name string) *watchedVM {
	vm := c.records.watched[name]
	if vm == nil {
		vm = &watchedVM{}
		c.records.watched[name] = vm
	}
	vm.dirty = true
	return vm
}

// followRecords updates the replication of VM records after the manager has applied events. `loaded` is true
// if the manager is new, as after a snapshot, so that this node may have missed events.
func (c *Core) followRecords(events []rgmanager.Event, loaded bool) {
	m := c.replica.Manager()
	for _, ev := range events {
		switch ev := ev.(type) {
		case rgmanager.View:
			loaded = true // a view change can discard this node's events
		case rgmanager.RecordChanged:
			if vm := c.records.watched[ev.Service]; vm != nil && ev.Node == c.local {
				vm.proposed = false
			}
		case rgmanager.RecordsReported:
			if ev.Node == c.local && ev.Key != nil {
				c.poll("")
			} else if ev.Node == c.local {
				c.records.reports.inFlight = false
			}
		}
	}
	if loaded {
		c.records.reporting, c.records.reports.inFlight = false, false
		for _, vm := range c.records.watched {
			vm.dirty, vm.proposed = vm.dirty || vm.proposed, false
		}
	}
	if m != nil && m.Quorate && m.AwaitsInventory(c.local) && !c.records.reporting {
		c.records.reporting = c.multicast(rgmanager.RecordsReported{Node: c.local, Key: c.self.RecordKey, Stored: c.records.stored})
		for _, name := range slices.Concat(c.self.Definitions, c.self.Leftovers) {
			c.touch(name) // a stored definition becomes the first record
		}
		for name, version := range c.records.stored {
			// libvirt does not list a stopped transient VM, but the VM's files may remain on this node.
			if version.Holder == c.local {
				c.touch(name)
			}
		}
		c.self.Definitions, c.self.Leftovers = nil, nil
	}
	c.flushReports()
	c.refreshRecords()
}

// refreshRecords starts the refreshes that are due, and runs the callbacks of the waiters whose refreshes
// have finished.
func (c *Core) refreshRecords() {
	running := 0
	var due []string
	for name, vm := range c.records.watched {
		role, ok := c.recordRole(name)
		if !ok {
			c.releaseWaiters(name, nil, nil)
			vm.dirty = true
		}
		switch {
		case vm.task != nil && vm.failure != "":
			// The retry of a failed refresh does not count against the limits, so that a hung VM does not
			// delay the others.
		case vm.task != nil, vm.proposed:
			running++
		case !ok && c.Conf().Service(name) == nil && c.records.stored[name].IsZero():
			// A VM with a record stays dirty instead, so that it is refreshed as soon as it is added again.
			delete(c.records.watched, name)
		case ok && (vm.dirty || roleChanged(vm.role, role)):
			due = append(due, name)
		}
	}
	slices.Sort(due)
	for _, name := range due {
		if running < maxRefreshes || running < maxAwaitedRefreshes && c.awaited(name) {
			c.beginRefresh(name)
			running++
		}
	}
	for {
		i := slices.IndexFunc(c.records.waiters, func(w *refreshWaiter) bool { return len(w.pending) == 0 })
		if i < 0 {
			return
		}
		w := c.records.waiters[i]
		c.records.waiters = slices.Delete(c.records.waiters, i, i+1)
		w.then(w.failed)
	}
}

func (c *Core) recordRole(name string) (cluster.RecordRole, bool) {
	if c.replica.Manager() == nil {
		return cluster.RecordRole{}, false
	}
	role, ok := c.replica.Manager().RecordRole(name, c.local)
	role.HolderAbsent = ok && role.Disabled && !c.replica.Members().Has(role.Version.Holder)
	return role, ok
}

// roleChanged reports whether this node's role for a VM record has changed. It ignores a new version of the
// record that has the same Holder and Term.
func roleChanged(before, now cluster.RecordRole) bool {
	if before.Version.Term == now.Version.Term && before.Version.Holder == now.Version.Holder {
		before.Version, before.OnlySource = now.Version, now.OnlySource
	}
	return before != now
}

func (c *Core) awaited(name string) bool {
	return slices.ContainsFunc(c.records.waiters, func(w *refreshWaiter) bool {
		_, waits := w.pending[name]
		return waits
	})
}

func (c *Core) beginRefresh(name string) {
	vm := c.records.watched[name]
	vm.role, _ = c.recordRole(name)
	vm.task = c.recordTask(RefreshRecord{On: c.local, Service: name, Role: vm.role, Thorough: vm.thorough})
	vm.dirty, vm.thorough = false, false
	for _, w := range c.records.waiters {
		if t, waits := w.pending[name]; waits && t == nil {
			w.pending[name] = vm.task
		}
	}
	c.start(vm.task)
}

// recordTask makes a task that encrypts records for the current members.
func (c *Core) recordTask(a rgmanager.Action) *Task {
	t := c.task(a, "")
	t.Recipients = c.replica.Manager().RecordRecipients()
	return t
}

// releaseWaiters reports the result of a VM's RefreshRecord task to the callers of afterRefresh that wait for
// it. `task` is nil if no such task can run.
func (c *Core) releaseWaiters(name string, task *Task, err error) {
	for _, w := range c.records.waiters {
		if t, waits := w.pending[name]; waits && (t == task || task == nil) {
			delete(w.pending, name)
			w.failed[name] = err
		}
	}
}

// afterRefresh runs the given callback once the current state of the named VMs has been multicast.
func (c *Core) afterRefresh(names []string, then func(failed map[string]error)) {
	w := &refreshWaiter{pending: map[string]*Task{}, failed: map[string]error{}, then: then}
	for _, name := range names {
		c.touch(name)
		w.pending[name] = nil
	}
	c.records.waiters = append(c.records.waiters, w)
	c.refreshRecords()
}

// checkRecords rereads the VMs whose records may be outdated, in case a libvirt notification was lost or an
// earlier attempt failed. It runs at every status check and causes no traffic while all records are current.
func (c *Core) checkRecords(listed map[string]cluster.VM) {
	if c.replica.Manager() == nil {
		return
	}
	for _, m := range listed {
		name := "vm:" + m.Name
		if vm := c.records.watched[name]; vm == nil || m.Revision != 0 && vm.revision != m.Revision {
			c.touch(name).revision = m.Revision
		}
		c.followUnwatched(m)
	}
	for name := range c.records.stored {
		if c.records.watched[name] != nil {
			continue
		}
		if role, _ := c.recordRole(name); role.Offered {
			c.touch(name)
		}
	}
	for name, vm := range c.records.watched {
		vm.dirty = vm.dirty || vm.failure != "" || vm.repeat && c.replica.Manager().RecordAvailable(name)
	}
	c.refreshRecords()
}

// followUnwatched reports a VM that has come to this node while it is outside cluster.conf. This node then
// becomes the holder of its record.
func (c *Core) followUnwatched(vm cluster.VM) {
	ev := rgmanager.RunsUnwatched{Node: c.local, Service: "vm:" + vm.Name}
	if vm.Running && !vm.InTransition() && c.replica.Manager().AwaitsUnwatched(ev) {
		c.touch(ev.Service)
		c.multicast(ev)
	}
}

// requestMissingRecords retries the VM records that this node has not reported as stored. The task that it
// starts writes the records that have arrived to disk, and requests the others again.
func (c *Core) requestMissingRecords() {
	if m := c.replica.Manager(); m != nil && m.Quorate && c.records.storing == 0 {
		c.storeRecords(rgmanager.StoreRecords{On: c.local, Records: m.RecordsMissingOn(c.local)})
	}
}

func (c *Core) storeRecords(a rgmanager.StoreRecords) {
	if len(a.Records) > 0 {
		c.records.storing++
		c.start(c.task(a, ""))
	}
}
