package rgmanager

import (
	"fmt"
	"maps"
	"slices"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/conf"
)

// A new configuration may move a resource from one service to another. It would then be on
// two nodes for a while, such as a file system that is mounted twice. So the new service
// waits until the old one has let go of it, or the update is refused.

// handover says which resource a configuration would take from a service that may run, for
// one that cannot wait for it, or out of one that stays; empty: none.
func (m *Manager) handover(c *conf.Config) string {
	holder := map[string]*conf.Service{}
	for _, s := range m.order {
		if len(s.MayRun) > 0 {
			for _, name := range s.conf.Resources {
				holder[name] = s.conf
			}
		}
	}
	orphan := map[string]string{} // by resource
	for _, name := range slices.Sorted(maps.Keys(m.Orphans)) {
		for _, resource := range m.Orphans[name].Resources {
			orphan[resource] = name
		}
	}
	for _, to := range c.Services {
		for _, name := range to.Resources {
			if from := orphan[name]; from != "" && from != to.FullName() {
				return fmt.Sprintf("Cannot move %s to %s: %s was removed while frozen and may be running on %s. Add that service again and disable it first.",
					name, to.FullName(), from, m.names(m.Orphans[from].MayRun))
			}
			from := holder[name]
			if from == nil || from.FullName() == to.FullName() {
				continue
			}
			now := m.Services[to.FullName()]
			if now != nil && slices.Contains(now.conf.Resources, name) {
				continue // both had it
			}
			stays, old := c.Service(from.FullName()), m.Services[from.FullName()]
			if stays != nil && slices.Contains(stays.Resources, name) {
				continue // both will have it, which ccs_tool check says
			}
			if stays != nil || old.Frozen || now != nil && len(now.MayRun) > 0 {
				return fmt.Sprintf("Cannot move %s from %s to %s: %s may be running on %s. Disable it first.",
					name, from.FullName(), to.FullName(), from.FullName(), m.names(old.MayRun))
			}
		}
	}
	return ""
}

// awaitsRemoval says which service that is being stopped for good still has a resource of
// this one; empty: none.
func (m *Manager) awaitsRemoval(s *service) reason.Reason {
	for _, from := range m.Removed {
		for _, name := range from.Resources {
			if from.FullName() != s.conf.FullName() && slices.Contains(s.conf.Resources, name) {
				return reason.New(whyResourceHeld, name, from.FullName())
			}
		}
	}
	return reason.Reason{}
}
