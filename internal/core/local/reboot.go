package local

import (
	"time"

	"fangnetz/internal/model/cluster"
)

// rebootGrace delays the recovery of a VM that was destroyed through libvirt. fence_virtd reboots a guest
// by destroying it and creating it again a second later. A recovery in between would start the VM on two
// hosts.
const rebootGrace = 5 * time.Second

// noteDestroyed updates a VM's grace period from a libvirt event. Only a destroyed VM gets one.
func (c *Core) noteDestroyed(service string, vm cluster.VM) {
	switch {
	case vm.Running:
		delete(c.checks.graceEnd, service)
	case vm.Reason == "destroyed":
		c.checks.graceEnd[service] = c.now.Add(rebootGrace)
	case vm.Reason != "":
		c.checks.graceEnd[service] = c.now
	}
}

// awaitReboot reports whether a VM is in its grace period, and if so schedules a status check for the end
// of that period. `off` is the cluster.Health.Off of a status check. The check can precede libvirt's
// event, and then finds a destroyed transient VM only as "undefined".
func (c *Core) awaitReboot(service, off string) bool {
	end, known := c.checks.graceEnd[service]
	if mayBeDestroyed := off == cluster.Undefined || off == "destroyed"; mayBeDestroyed && !known {
		end = c.now.Add(rebootGrace)
		c.checks.graceEnd[service] = end
	}
	if !c.now.Before(end) {
		return false
	}
	if end.Before(c.checkAt) {
		c.checkAt = end
	}
	return true
}
