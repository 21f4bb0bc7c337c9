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
