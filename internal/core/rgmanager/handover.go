package rgmanager

import (
	"fmt"
	"maps"
	"slices"

	"fangnetz/internal/model/conf"
)

// A new configuration may move a resource from one service to another. The resource could then be active
// on two nodes at once, for example as a file system that is mounted twice. To prevent that, either the
// new service waits until the old one has stopped, or the update is rejected.

// handover returns an error message if configuration c moves a resource unsafely, or "" if it does not.
// Moving a resource out of a service that may be running is safe only under three conditions: c removes the
// old service, the old service is neither frozen nor a VM, and the receiving service is not running and can
// therefore wait.
func (m *Manager) handover(c *conf.Config) string {
	holder := map[string]*conf.Service{}
	for _, s := range m.order {
		if len(s.MayRun) > 0 {
			for _, name := range s.conf.Resources {
				holder[name] = s.conf
			}
		}
	}
	orphan := map[string]string{} // by resource: the service that still reserves it, having been removed without a stop
	for _, name := range slices.Sorted(maps.Keys(m.Orphans)) {
		for _, resource := range m.Orphans[name].Resources {
			orphan[resource] = name
		}
	}
	for _, to := range c.Services {
		for _, name := range to.Resources {
			if from := orphan[name]; from != "" && from != to.FullName() {
				return fmt.Sprintf("Cannot move %s to %s: %s was removed without a stop and may be running on %s. Add that service again and disable it first.",
					name, to.FullName(), from, m.names(m.Orphans[from].MayRun))
			}
			from := holder[name]
			if from == nil || from.FullName() == to.FullName() {
				continue
			}
			now := m.Services[to.FullName()]
			if now != nil && slices.Contains(now.conf.Resources, name) {
				continue // the two services already share the resource
			}
			stays, old := c.Service(from.FullName()), m.Services[from.FullName()]
			if stays != nil && slices.Contains(stays.Resources, name) {
				continue // the two services will share the resource, which ccs_tool check reports
			}
			if stays != nil || old.Frozen || m.keepsRunning(old) || now != nil && len(now.MayRun) > 0 {
				return fmt.Sprintf("Cannot move %s from %s to %s: %s may be running on %s. Disable it first.",
					name, from.FullName(), to.FullName(), from.FullName(), m.names(old.MayRun))
			}
		}
	}
	return ""
}

// removedHolder returns a removed service that has not stopped yet and holds a resource of s, and that resource. Both
// names are empty if there is no such service.
func (m *Manager) removedHolder(s *service) (holder, resource string) {
	for _, from := range m.Removed {
		for _, name := range from.Resources {
			if from.FullName() != s.conf.FullName() && slices.Contains(s.conf.Resources, name) {
				return from.FullName(), name
			}
		}
	}
	return "", ""
}
