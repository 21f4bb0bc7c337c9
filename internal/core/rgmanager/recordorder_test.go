package rgmanager

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

// An absent node may have many generations of the earlier quorum that this quorum has never seen.
func TestRunInALaterQuorumHasAHigherTerm(t *testing.T) {
	m := large(t, 3, 1)
	m.Epoch, m.RecordKeys = 2, map[cluster.NodeID]recordKey{1: {Incarnation: 1}, 2: {Incarnation: 1}, 3: {Incarnation: 1}}
	const earlier = 1 << 32
	m.VMRecords = map[string]vmRecord{"vm:vm0": {Version: cluster.RecordVersion{Term: earlier, Holder: 1}}}
	unseen := uint64(earlier + 1000*handoverTerms)
	if term := m.nextTerm(RecordChanged{Node: 1, Service: "vm:vm0", Running: true}, 1); term <= unseen {
		t.Errorf("the term is %#x; want more than %#x", term, unseen)
	}
}

// The former holder returns after a failover, and finds a change in its libvirt that it could not publish.
func TestRunOnANewHolderWinsAgainstAFoundChange(t *testing.T) {
	m := large(t, 3, 1)
	m.Epoch, m.RecordKeys = 1, map[cluster.NodeID]recordKey{1: {Incarnation: 1}, 2: {Incarnation: 1}, 3: {Incarnation: 1}}
	m.VMRecords = map[string]vmRecord{"vm:vm0": {Version: cluster.RecordVersion{Term: m.quorumTerm(), Holder: 2}}}
	run, found := m.nextTerm(RecordChanged{Node: 1, Service: "vm:vm0", Running: true}, 1), m.nextTerm(RecordChanged{Node: 2, Service: "vm:vm0"}, 2)
	if found <= m.quorumTerm() || run <= found {
		t.Errorf("the run has term %#x, and the found change %#x; want a new term for each, and the higher one for the run", run, found)
	}
}
