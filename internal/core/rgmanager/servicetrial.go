package rgmanager

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// No check can tell whether a script or a server will start. The manager therefore adds what it has seen to the
// readiness of a <service>.

// trials holds what the runs of a <service> have shown. Copies share its lists, so those are replaced and never modified.
type trials struct {
	// Proven lists the nodes that have run the service.
	Proven cluster.NodeIDs `json:",omitempty"`
	// Failures has the error of each node whose latest start has failed.
	Failures map[cluster.NodeID]string `json:",omitempty"`
	// RanOn is the node that has run the service last. Its Accounts own the data.
	RanOn    cluster.NodeID `json:",omitempty"`
	Accounts string         `json:",omitempty"`
	// Devices has the identities of the devices that hold the data, by path.
	Devices map[string]string `json:",omitempty"`
	// Sizes has the sizes that RanOn has reported for the devices, by path.
	Sizes map[string]int64 `json:",omitempty"`
	// StopUnreliable keeps fault_fencing from fencing one node after another for an agent whose stop always fails.
	// It lasts until a stop succeeds.
	StopUnreliable bool `json:",omitempty"`
}

// isTree reports whether a service is a <service>, and not a VM.
func (s *service) isTree() bool { return s.conf.VM == nil }

// noteStart records that a service runs on a node, or the error of its start there.
func (m *Manager) noteStart(s *service, id cluster.NodeID, failure string) {
	if !s.isTree() {
		return
	}
	t := &s.Trials
	if failure != "" {
		earlier := t.Failures
		t.Failures = map[cluster.NodeID]string{}
		maps.Copy(t.Failures, earlier)
		t.Failures[id] = reason.Shorten(failure)
		return
	}
	if t.Failures[id] != "" { // the other nodes' failures probably had the same cause
		t.Failures = nil
	}
	t.Proven, t.RanOn, t.Accounts = t.Proven.With(id), id, m.factsOn(s, id).Accounts
	m.learnDevices(s, id)
	m.learnSizes(s, id)
}

// reviseTrials applies a node's new health report. A failed start no longer counts once a known cause has ended.
func (m *Manager) reviseTrials(id cluster.NodeID, before *health) {
	for _, s := range filter(m.order, (*service).isTree) {
		accounts, earlier := m.factsOn(s, id).Accounts, before.Services[s.name].Accounts
		if s.Trials.RanOn == id && accounts != "" {
			s.Trials.Accounts = accounts
		}
		if s.startedOn(id) {
			m.learnDevices(s, id)
		}
		if s.Trials.RanOn == id {
			m.learnSizes(s, id)
		}
		renamed := slices.ContainsFunc(before.Services[s.name].Disks, func(d cluster.ServiceDevice) bool {
			return cluster.DifferentDevices(d.ID, m.factsOn(s, id).Device(d.Path))
		})
		rescanned := m.smallerDevice(s, before.Services[s.name]) != "" && m.smallerDevice(s, m.factsOn(s, id)) == ""
		repaired := m.node(id).Health.fitness(s) < before.fitness(s) || earlier != "" && earlier != accounts || renamed || rescanned
		if repaired && s.Trials.Failures[id] != "" {
			s.Trials.Failures = maps.Clone(s.Trials.Failures)
			if delete(s.Trials.Failures, id); len(s.Trials.Failures) == 0 {
				s.Trials.Failures = nil // as after decoding
			}
		}
	}
}

func (m *Manager) factsOn(s *service, id cluster.NodeID) cluster.ServiceFacts {
	return m.node(id).Health.Services[s.name]
}

// mismatch returns why a node could not continue with the service's data, or "".
func (m *Manager) mismatch(s *service, id cluster.NodeID) string {
	return cmp.Or(m.otherDevice(s, id), m.smallerDevice(s, m.factsOn(s, id)), m.otherAccounts(s, id))
}

// otherAccounts returns why a node's database server could not read the service's data, or "".
func (m *Manager) otherAccounts(s *service, id cluster.NodeID) string {
	own, needed := m.factsOn(s, id).Accounts, s.Trials.Accounts
	for _, account := range strings.Fields(own) {
		name, uid, _ := strings.Cut(account, "=")
		for _, other := range strings.Fields(needed) {
			if owner, same := strings.CutPrefix(other, name+"="); same && owner != uid {
				return "the account " + name + " has UID " + uid + ", but " + owner + " on " + m.nodeName(s.Trials.RanOn)
			}
		}
	}
	return ""
}

// unproven reports whether neither a check nor a start has shown that a <service> can run on a node.
func (m *Manager) unproven(s *service, id cluster.NodeID) bool {
	return s.conf.VM == nil && s.conf.Children && !s.Trials.Proven.Has(id) && !m.factsOn(s, id).Complete
}
