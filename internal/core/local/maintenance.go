package local

import (
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/core/rgmanager"
)

// Disarmed reports whether maintenance mode keeps this node's services running when the node
// is isolated or its daemon fails.
func (c *Core) Disarmed() bool { return c.self.Disarmed }

// paused reports whether status checks are suspended. Maintenance mode suspends them, because a check can
// restart resources.
func (c *Core) paused() bool { return c.Disarmed() || c.replica.Manager().Maintenance.Active() }

// followMaintenance arms or disarms this node's watchdog when maintenance mode changes. This node
// multicasts no events until the Persist task has made the change (see Core.defers). Its next answer to a
// probe therefore proves to the other members that the change has been made.
func (c *Core) followMaintenance() {
	m := c.replica.Manager()
	if m == nil {
		return
	}
	mode := m.WatchdogMode(c.local)
	disarm := mode == rgmanager.Disarmed
	if mode == "" || disarm == c.Disarmed() {
		return
	}
	c.self.Disarmed = disarm
	c.log(LevelWarn, "maintenance mode changed", "watchdog", string(mode))
	c.persist(Persist{On: c.local, Watchdog: mode})
}

// MaintenanceRefusal returns why maintenance mode would not protect the cluster, or "" if it would. The check
// is local and changes no replicated decision, so it is safe to apply while members run different releases.
func (c *Core) MaintenanceRefusal() string {
	m := c.replica.Manager()
	if m == nil || !m.Quorate || m.Maintenance.On {
		return ""
	}
	var lockspaces []string
	for _, id := range c.replica.Members() {
		lockspaces = append(lockspaces, m.Storage(id).Lockspaces...)
	}
	if len(lockspaces) == 0 {
		return ""
	}
	slices.Sort(lockspaces)
	return fmt.Sprintf("DLM lockspaces exist (%s). DLM cannot rejoin after a network outage, so a node would be fenced when the mode ends.\n"+
		"Keep a second cluster link (<altname>) up during the work, or stop the cluster with ccs --stopall.\n"+
		"If the network stays up, use clusvcadm --maintenance on --force.", strings.Join(slices.Compact(lockspaces), ", "))
}
