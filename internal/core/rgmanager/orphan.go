package rgmanager

import (
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
)

// orphan is a service that is no longer managed and may still run: it was frozen or disabled
// when it was deleted from cluster.conf, or a probe found it. If the service is added again,
// it inherits MayRun.
type orphan struct {
	MayRun cluster.NodeIDs
	// A frozen orphan keeps its Resources, and its nodes cannot be removed.
	Frozen    bool     `json:",omitempty"`
	Resources []string `json:",omitempty"`
}

// setOrphan records an orphan, or forgets it if it runs nowhere.
func (st *state) setOrphan(name string, o orphan) {
	if st.Orphans == nil {
		st.Orphans = map[string]orphan{}
	}
	if st.Orphans[name] = o; len(o.MayRun) == 0 {
		delete(st.Orphans, name)
	}
}

// ruleOutOrphan records that a node does not run an orphan.
func (m *Manager) ruleOutOrphan(name string, id cluster.NodeID) {
	o := m.Orphans[name]
	o.MayRun = o.MayRun.Without(id)
	m.setOrphan(name, o)
}

// probedOrphans takes in which unconfigured services a node runs.
func (m *Manager) probedOrphans(ev Probed) {
	askedLibvirt := !ev.VMsUnknown && slices.ContainsFunc(m.order, func(s *service) bool { return s.conf.VM != nil })
	for name := range m.Orphans {
		if _, runs := slices.BinarySearch(ev.Running, name); !runs && (askedLibvirt || !strings.HasPrefix(name, "vm:")) {
			m.ruleOutOrphan(name, ev.Node)
		}
	}
	for _, name := range ev.Running {
		if o := m.Orphans[name]; m.Services[name] == nil && !o.MayRun.Has(ev.Node) {
			o.MayRun = o.MayRun.With(ev.Node)
			m.setOrphan(name, o)
			m.note(ev.Node, "warning", "%s is not in cluster.conf but is running on this node", name)
		}
	}
}
