package rgmanager

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// A <service> needs its devices at the size that they have on the node that runs it, or ran it last. A volume that is
// shrunk while the service is stopped therefore needs no command. An explicit enable does not wait for that node's report.

// learnSizes takes the sizes from the report of that node. An inactive volume keeps its size.
func (m *Manager) learnSizes(s *service, id cluster.NodeID) {
	facts, checked := m.node(id).Health.Services[s.name]
	if !checked {
		return
	}
	known := map[string]int64{}
	for _, d := range facts.Disks {
		if cluster.DifferentDevices(d.ID, s.Trials.Devices[d.Path]) {
			d.Size = 0
		}
		if size := cmp.Or(d.Size, s.Trials.Sizes[d.Path]); size != 0 {
			known[d.Path] = size
		}
	}
	if len(known) == 0 {
		known = nil // as after decoding
	}
	s.Trials.Sizes = known
}

// ServiceSizes returns the sizes that a <service> needs, by path. The caller must not modify them.
func (m *Manager) ServiceSizes(name string) map[string]int64 { return m.Services[name].Trials.Sizes }

// acceptShrunk lowers the needed sizes. The record of a VM already has them.
func (m *Manager) acceptShrunk(s *service, ev DevicesReplaced) {
	for _, path := range slices.Sorted(maps.Keys(ev.Shrunk)) {
		size := ev.Shrunk[path]
		switch {
		case !s.isTree():
			m.dropProblems(cluster.Need{Kind: cluster.NeedCurrentDisk, Name: path})
		case size < s.Trials.Sizes[path]:
			s.Trials.Sizes = maps.Clone(s.Trials.Sizes)
			s.Trials.Sizes[path] = size
		default:
			continue // a report or another request has been faster
		}
		m.addHistory(cluster.Entry{Service: s.name, What: cluster.EntryReplaceDisk, By: ev.By, From: ev.From}, reason.New(whyShrunkDevice, path, strconv.FormatInt(size, 10)))
	}
}

// smallerDevice returns why a node with the given report would mount only a part of a device, or "".
func (m *Manager) smallerDevice(s *service, facts cluster.ServiceFacts) string {
	for _, d := range facts.Disks {
		if text := cluster.SmallerDevice(d.Path, d.Size, s.Trials.Sizes[d.Path]); text != "" {
			return text
		}
	}
	return ""
}

// GrownDevices returns the needed size of each device that a node reports as smaller, by path.
func (m *Manager) GrownDevices(id cluster.NodeID) map[string]int64 {
	grown := map[string]int64{}
	for name, facts := range m.node(id).Health.Services {
		for _, d := range facts.Disks {
			if s := m.Services[name]; s != nil && 0 < d.Size && d.Size < s.Trials.Sizes[d.Path] {
				grown[d.Path] = s.Trials.Sizes[d.Path]
			}
		}
	}
	return grown
}
