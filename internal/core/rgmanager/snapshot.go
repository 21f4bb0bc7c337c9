package rgmanager

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"fangnetz/internal/core/epoch"
	"fangnetz/internal/model/cluster"
)

type snapshot struct {
	Version int // the protocol version
	State   state
}

// Snapshot returns the encoded replicated state, for a joining node.
func (m *Manager) Snapshot() ([]byte, error) {
	return json.Marshal(snapshot{m.protocol, m.state})
}

// Restore returns the manager that a Snapshot describes.
func Restore(data []byte) (*Manager, error) {
	var s snapshot
	if err := json.Unmarshal(data, &s); err != nil {
		return nil, fmt.Errorf("cannot read snapshot: %v", err)
	}
	if s.Version < OldestProtocol || s.Version > NewestProtocol {
		return nil, fmt.Errorf("cannot read snapshot: it has protocol version %d, but this release supports %d to %d", s.Version, OldestProtocol, NewestProtocol)
	}
	m := &Manager{state: s.State, protocol: s.Version}
	if err := m.load(s.State.Config); err != nil {
		return nil, fmt.Errorf("cannot read snapshot: %v", err)
	}
	m.index()
	return m, nil
}

// Hash returns a digest of the state. Replicas with the same state return the same digest.
func (m *Manager) Hash() (string, error) {
	data, err := m.Snapshot()
	if err != nil {
		return "", err
	}
	return HashOf(data), nil
}

// Resume returns the actions that a node missed while it had no copy of the replicated state, such as timers,
// fencing and probes. The node performs them after it has loaded a Snapshot.
func (m *Manager) Resume(local cluster.NodeID) []Action {
	m.actions, m.finds = nil, nil
	for _, op := range slices.Sorted(maps.Keys(m.Timers)) {
		if w := m.Timers[op]; w.On == local {
			m.do(w.wait(m.Now))
		}
	}
	for _, id := range m.nodeIDs() {
		if n := m.node(id); n.State == fencing && n.Victim.By == local {
			m.do(m.fenceAction(id))
		}
	}
	for _, r := range m.PendingPowerOns {
		if r.By == local && r.On != (Op{}) {
			m.do(r.powerOn())
		}
	}
	if n := m.node(local); n.isMember() && n.Unfence != (Op{}) {
		m.do(Unfence{Op: n.Unfence, On: local})
	}
	if u := m.Update; u != nil && u.Waiting.Has(local) {
		if u.Active {
			m.do(Activate{Op: u.Op, On: local, Text: u.Text, Version: u.Version})
		} else {
			m.do(Stage{Op: u.Op, On: local, Text: u.Text})
		}
	}
	fabricFenced := m.node(local).isMember() && m.node(local).fabricFenced()
	if fabricFenced {
		m.note(local, "err", "%s cannot run services: %s", m.nodeName(local), m.node(local).Problem)
	}
	mustStop := !m.Quorate && !m.ridesOutages() && m.Stale.ByStamp != epoch.ReadDisk
	for _, s := range m.order {
		if fabricFenced || mustStop && s.MayRun.Has(local) {
			m.do(Stop{On: local, Service: s.name, Hard: true})
		}
	}
	if n := m.node(local); n.isMember() && (!n.hasReported() || n.VMsUnknown) && n.Probe != (Op{}) {
		m.do(Probe{Op: n.Probe, On: local, VMsOptional: m.vmsOptional(n)})
	}
	return m.actions
}

// HashOf returns the digest of a Snapshot. It equals the Hash of the manager that produced the snapshot.
func HashOf(snapshot []byte) string {
	sum := sha256.Sum256(snapshot)
	return hex.EncodeToString(sum[:])
}

// Protocol returns the protocol version that the cluster uses.
func (m *Manager) Protocol() int { return m.protocol }
