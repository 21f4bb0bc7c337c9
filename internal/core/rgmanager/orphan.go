package rgmanager

import (
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
)

// orphan is a service that the cluster does not manage but that may be running: it was a VM, frozen or disabled
// when it was deleted from cluster.conf, or a probe found it running although cluster.conf does not list it.
// If the service is added again, it inherits MayRun, the nodes that may be running it.
type orphan struct {
	MayRun cluster.NodeIDs
	// A frozen orphan keeps its Resources reserved, and may keep the nodes in MayRun in cluster.conf
	// (see Manager.holdingOrphans).
	Frozen    bool     `json:",omitempty"`
	Resources []string `json:",omitempty"`
}

// holdingOrphans returns the sorted orphans that prevent the removal of a node from cluster.conf. A released VM
// does not, because it is like any unmanaged guest.
func (m *Manager) holdingOrphans(id cluster.NodeID) (names []string) {
	for name, o := range m.Orphans {
		if o.Frozen && o.MayRun.Has(id) && !strings.HasPrefix(name, "vm:") {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// setOrphan stores an orphan, or deletes it if no node may be running it.
func (st *state) setOrphan(name string, o orphan) {
	if st.Orphans == nil {
		st.Orphans = map[string]orphan{}
	}
	if st.Orphans[name] = o; len(o.MayRun) == 0 {
		delete(st.Orphans, name)
	}
}

// probedOrphans updates the orphans from the services that a node reports as running.
func (m *Manager) probedOrphans(ev Probed) {
	askedLibvirt := !ev.VMsUnknown && slices.ContainsFunc(m.order, func(s *service) bool { return s.conf.VM != nil })
	for name := range m.Orphans {
		if _, runs := slices.BinarySearch(ev.Running, name); !runs && (askedLibvirt || !strings.HasPrefix(name, "vm:")) {
			m.ruleOutOrphan(name, ev.Node, probedThere)
		}
	}
	for _, name := range ev.Running {
		if m.Services[name] == nil && !m.Orphans[name].MayRun.Has(ev.Node) {
			m.suspectOrphan(name, ev.Node)
			m.note(ev.Node, "warning", "%s is not in cluster.conf but is running on this node", name)
		}
	}
}
