package cluster

import "strings"

// BootConflicts names the enabled systemd services of a host that start Pacemaker or a second corosync.
type BootConflicts []string

// Describe returns a sentence without its full stop.
func (units BootConflicts) Describe(node string) string {
	return node + " starts a second cluster stack at boot (" + strings.Join(units, ", ") + "), so its guests can stay down after a power failure"
}

// Remedy returns a command that stops no running service.
func (units BootConflicts) Remedy(node string) string {
	return "ssh " + node + " systemctl disable " + strings.Join(units, " ")
}
