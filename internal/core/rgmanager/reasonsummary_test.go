package rgmanager

import "testing"

func TestSummaryMergesRepeatedFailures(t *testing.T) {
	m, j := &Manager{protocol: NewestProtocol}, &job{}
	for _, f := range [][2]string{{"n2", "no disk"}, {"n3", "no disk"}, {"n1", "no bridge"}} {
		m.addReason(j, m.because(whyOperationFailed, starting, f[0], f[1]))
	}
	before := j.Why.String()
	if got, want := j.Why.summary(), "starting on n2, n3 failed: no disk; starting on n1 failed: no bridge"; got != want {
		t.Errorf("summary = %q; want %q", got, want)
	}
	if j.Why.String() != before {
		t.Error("summary changed the replicated state")
	}
}
