package local

import "fangnetz/internal/core/rgmanager"

// watchAbsence notes that this node has been out of contact for so long, as after a hang, that
// the others have taken over its work.
func (c *Core) watchAbsence() {
	heard := c.replica.LastHeard(c.local)
	if !heard.IsZero() && c.now.Sub(heard) > c.timeouts().LinkRecovery {
		c.absentSinceFence = true
	}
}

// beginPowerOn runs the second half of a reboot. After an absence the manager's knowledge is old:
// an administrator may have switched the victim off since.
func (c *Core) beginPowerOn(a rgmanager.PowerOn) {
	if c.absentSinceFence {
		c.multicast(rgmanager.PoweredOn{Op: a.Op, Error: "the node that was to switch it on had lost contact with the cluster"})
		return
	}
	c.fencing[a.Op] = c.task(a, "")
	c.start(c.fencing[a.Op])
}

// endPowerOn takes the end of a PowerOn task.
func (c *Core) endPowerOn(t *Task, a rgmanager.PowerOn, ev rgmanager.Event) {
	if c.fencing[a.Op] != t { // it was cancelled by the manager
		return
	}
	delete(c.fencing, a.Op)
	result, ok := ev.(rgmanager.PoweredOn)
	if !ok {
		result = rgmanager.PoweredOn{Op: a.Op, Error: "the fence agent was aborted"}
	}
	c.multicast(result)
}
