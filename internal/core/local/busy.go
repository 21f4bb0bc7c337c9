package local

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// Hold keeps a VM on this node for a command of clusvcadm --hold. It is not replicated, so it ends with the node.
type Hold struct {
	ID      string
	Service string
	By      string
	Until   time.Time
}

// ProbeBusy is the task that asks libvirt whether a VM has a job or frozen file systems. Its result is
// rgmanager.BusyChanged, or nil if libvirt did not answer.
type ProbeBusy struct {
	On      cluster.NodeID
	Service string
	// AfterHold is set if the command of a hold has just ended.
	AfterHold bool `json:",omitempty"`
}

// Node returns the node that runs the task.
func (a ProbeBusy) Node() cluster.NodeID { return a.On }
func (a ProbeBusy) String() string       { return "probe jobs of " + a.Service }

// busyVMs is what keeps VMs on this node. Its maps are keyed by service.
type busyVMs struct {
	holds   []Hold
	moves   map[string]*diskMove
	probing map[string]bool
}

// Occupancy returns whether a hold or a disk move may begin now. The result is TryAgain while the cluster works
// on the VM, and Forward if another node is its owner.
//
// A task that moves the VM either exists already, and then the VM has a job, or will see the hold.
func (c *Core) Occupancy(now time.Time, service string) (_ cluster.Result, owner cluster.NodeID, why string) {
	m, svc := c.replica.Manager(), c.Conf().Service(service)
	switch {
	case svc == nil:
		return cluster.NoService, 0, "cluster.conf has no such VM"
	case svc.VM == nil:
		return cluster.InvalidOperation, 0, "it is not a VM"
	case m == nil || !m.Quorate:
		return cluster.NoQuorum, 0, "this node has no quorum"
	}
	record, _ := m.Ownership(service)
	state := m.Services[service].State
	switch {
	case !c.InStep() || !c.isReceiving(now) || state == cluster.Uninitialized:
		return cluster.TryAgain, record.Owner, "the cluster membership is changing"
	case m.Activity(service) != "" || len(c.work[service]) > 0:
		return cluster.TryAgain, record.Owner, "it is being started, stopped or moved"
	case !record.Started:
		return cluster.InvalidOperation, 0, "it is " + state.String()
	case record.Owner != c.local:
		return cluster.Forward, record.Owner, "it runs on " + c.Conf().NodeName(record.Owner)
	case len(m.Services[service].DuplicateOn) > 1: // its record cannot change, so a moved disk would be forgotten
		return cluster.InvalidOperation, record.Owner, "it is active on multiple nodes"
	case c.busy.moves[service] != nil:
		return cluster.TryAgain, record.Owner, "one of its disks is being moved"
	}
	return cluster.Success, c.local, ""
}

// AddHold begins a hold that Occupancy has just allowed.
func (c *Core) AddHold(now time.Time, h Hold) []Effect {
	c.begin(now)
	c.busy.holds = append(c.busy.holds, h)
	c.announceBusy(h.Service)
	c.reportHold(h.Service, rgmanager.HoldBegun)
	return c.end()
}

// EndHold is called when the command of a hold has exited. It looks for a job that the command has left behind.
func (c *Core) EndHold(now time.Time, h Hold) []Effect {
	c.begin(now)
	if c.endHold(h.ID); !now.Before(h.Until) {
		c.reportHold(h.Service, rgmanager.HoldExited)
	}
	if c.replica.Manager() != nil && c.Busy(h.Service) == "" {
		c.start(c.task(ProbeBusy{On: c.local, Service: h.Service, AfterHold: true}, ""))
	}
	return c.end()
}

func (c *Core) reportHold(service string, step rgmanager.HoldStep) {
	if c.replica.Manager() != nil {
		c.multicast(rgmanager.HoldChanged{Node: c.local, Service: service, Step: step})
	}
}

func (c *Core) endHold(id string) {
	if i := slices.IndexFunc(c.busy.holds, func(h Hold) bool { return h.ID == id }); i >= 0 {
		service := c.busy.holds[i].Service
		c.busy.holds = slices.Delete(c.busy.holds, i, i+1)
		c.announceBusy(service)
	}
}

// Busy describes the hold or the disk move of a VM on this node, or returns "".
func (c *Core) Busy(service string) string {
	if move := c.movingDisk(service); move != "" {
		return move
	}
	if i := slices.IndexFunc(c.busy.holds, func(h Hold) bool { return h.Service == service }); i >= 0 {
		return "it is held by " + c.busy.holds[i].By
	}
	return ""
}

// movingDisk describes the disk move of a VM on this node, or returns "".
func (c *Core) movingDisk(service string) string {
	if mv := c.busy.moves[service]; mv != nil && mv.Active() {
		return fmt.Sprintf("disk %s is being moved to %s", mv.Disk, mv.To)
	}
	return ""
}

// announceBusy multicasts that a hold or a disk move has begun or ended. It does not compare with the manager's
// state, which an undelivered report may still change.
func (c *Core) announceBusy(service string) {
	if m := c.replica.Manager(); m != nil {
		c.multicast(rgmanager.BusyChanged{Node: c.local, Service: service, Reason: c.Busy(service)})
	}
}

// reportBusy multicasts why a VM is busy, if the manager has another reason. `inLibvirt` is the result of a ProbeBusy.
func (c *Core) reportBusy(service, inLibvirt string) {
	ev := rgmanager.BusyChanged{Node: c.local, Service: service, Reason: cmp.Or(c.Busy(service), inLibvirt)}
	if m := c.replica.Manager(); m != nil && m.AwaitsBusy(ev) {
		c.multicast(ev)
	}
}

// followBusy runs at each heartbeat. It ends the holds that have expired, repeats lost reports, and finds out
// whether libvirt is done with the VMs that count as busy.
func (c *Core) followBusy() {
	m := c.replica.Manager()
	for _, h := range slices.Clone(c.busy.holds) {
		if c.now.Before(h.Until) {
			c.reportBusy(h.Service, "")
			continue
		}
		c.endHold(h.ID)
		c.reportHold(h.Service, rgmanager.HoldExpired)
		if m != nil {
			c.multicast(rgmanager.Noted{Entry: cluster.Entry{Service: h.Service, What: cluster.EntryHold, By: h.By, From: c.local, Result: cluster.Warning,
				Reason: "the hold has reached its time limit; its command is still running"}})
		}
	}
	c.followDiskMoves(true)
	if m == nil {
		return
	}
	for _, name := range m.BusyOn(c.local) {
		c.disownDiskMove(name)
		if c.Busy(name) == "" && !c.busy.probing[name] {
			c.busy.probing[name] = true
			c.start(c.task(ProbeBusy{On: c.local, Service: name}, ""))
		}
	}
}

func (c *Core) busyProbed(a ProbeBusy, ev rgmanager.Event) {
	delete(c.busy.probing, a.Service)
	if found, answered := ev.(rgmanager.BusyChanged); answered {
		c.reportBusy(a.Service, found.Reason)
		if a.AfterHold && found.Reason != "" && c.Busy(a.Service) == "" {
			c.reportHold(a.Service, rgmanager.HoldOutlived)
		}
	}
}

// yieldingService returns the VM that an action must leave alone while it is busy, or "".
func yieldingService(a rgmanager.Action) string {
	switch a := a.(type) {
	case rgmanager.Migrate:
		if !a.Force {
			return a.Service
		}
	case rgmanager.Stop:
		if a.IfIdle && !a.Hard {
			return a.Service
		}
	}
	return ""
}
