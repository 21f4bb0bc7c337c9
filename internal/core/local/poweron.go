package local

import "fangnetz/internal/core/rgmanager"

// watchAbsence records whether this node was out of contact, as after a hang, for long enough that other
// nodes have taken over its work.
func (c *Core) watchAbsence() {
	received := c.replica.LastReceived(c.local)
	if !received.IsZero() && c.now.Sub(received) > c.timeouts().LinkRecovery {
		c.absentSinceFence = true
	}
}

// beginPowerOn powers a victim on again, as the second half of a fence reboot. It refuses if this node was
// out of contact since the fencing, because its copy of the cluster state is then outdated: an administrator
// may have switched the victim off since.
func (c *Core) beginPowerOn(a rgmanager.PowerOn) {
	if c.absentSinceFence {
		c.multicast(rgmanager.PoweredOn{Op: a.Op, Error: "the node that was to switch it on had lost contact with the cluster"})
		return
	}
	c.fencing[a.Op] = c.task(a, "")
	c.start(c.fencing[a.Op])
}

// endPowerOn processes the result of a PowerOn task.
func (c *Core) endPowerOn(t *Task, a rgmanager.PowerOn, ev rgmanager.Event) {
	if c.fencing[a.Op] != t { // the manager has canceled the task
		return
	}
	delete(c.fencing, a.Op)
	result, ok := ev.(rgmanager.PoweredOn)
	if !ok {
		result = rgmanager.PoweredOn{Op: a.Op, Error: "the fence agent was aborted"}
	}
	c.multicast(result)
}
