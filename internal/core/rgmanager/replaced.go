package rgmanager

import (
	"fmt"
	"maps"
	"slices"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// Replacement is a name that has led to the device Old, and now leads to New on the online nodes of a service.
type Replacement struct{ Path, Old, New string }

// DevicesReplaced precedes an explicit enable, once the members have confirmed the new devices, and that nothing
// uses them. For a VM, the sender has already changed the record. The manager answers with a
// Reply.
type DevicesReplaced struct {
	ID      string
	From    cluster.NodeID
	By      string
	Service string
	Devices []Replacement
	// Shrunk has the new sizes of devices that have kept their identity, by path.
	Shrunk map[string]int64 `json:",omitempty"`
}

func (DevicesReplaced) kind() string { return "devices replaced" }

func (e DevicesReplaced) String() string {
	return fmt.Sprintf("%s of %s replaced", cluster.Plural(len(e.Devices)+len(e.Shrunk), "device"), e.Service)
}

// AtRest reports whether a service runs nowhere, and no job is about to change that.
func (m *Manager) AtRest(name string) bool {
	s := m.Services[name]
	return s != nil && s.Job == nil && len(s.MayRun) == 0 && !s.Frozen
}

// AcceptsCopies reports whether an enable accepts new devices although the nodes still have the old ones.
func (m *Manager) AcceptsCopies(name string) bool {
	s := m.Services[name]
	return s.isTree() && s.State == cluster.Disabled
}

// ServiceDevices returns the identities of the devices with the data of a <service>, by path. The caller must not
// modify them.
func (m *Manager) ServiceDevices(name string) map[string]string {
	return m.Services[name].Trials.Devices
}

func (m *Manager) devicesReplaced(ev DevicesReplaced) {
	m.do(Reply{On: ev.From, ID: ev.ID})
	s := m.Services[ev.Service]
	if s == nil {
		return
	}
	m.acceptShrunk(s, ev)
	for _, d := range ev.Devices {
		switch {
		case !s.isTree():
			m.dropProblems(cluster.Need{Kind: cluster.NeedCurrentDisk, Name: d.Path})
		case s.Trials.Devices[d.Path] == d.Old:
			devices := maps.Clone(s.Trials.Devices)
			devices[d.Path] = d.New
			m.setDevices(s, devices)
			s.Trials.Sizes = nil
		default:
			continue // another request has been faster
		}
		m.addHistory(cluster.Entry{Service: s.name, What: cluster.EntryReplaceDisk, By: ev.By, From: ev.From}, reason.New(whyNewDevice, d.Path, d.New, d.Old))
	}
}

// dropProblems removes a need from all health reports, which are outdated until the nodes have checked again.
func (m *Manager) dropProblems(need cluster.Need) {
	for _, n := range m.allNodes {
		report := n.Health.NodeHealth
		report.Problems = slices.DeleteFunc(slices.Clone(report.Problems), func(p cluster.Problem) bool { return p.Need == need })
		n.Health = health{NodeHealth: report}
	}
}
