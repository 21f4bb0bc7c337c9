package rgmanager

import (
	"testing"
	"time"
)

// The members have been reinstalled, so they do not know the limit of the absent node3.
func TestAbsentNodeKeepsTheFormerOutageTimeout(t *testing.T) {
	m := large(t, 3, 1)
	m.conf.OutageTimeout, m.Nodes[3] = 3*time.Minute, &node{State: fencePending}
	before := m.outageWait(3)
	m.keepUnknownLimits()
	m.conf.OutageTimeout = 0
	if after := m.outageWait(3); before < 3*time.Minute || after != before {
		t.Errorf("the wait for node3 is %s before outage_timeout is removed, and %s afterwards; want the same 3 minutes or more", before, after)
	}
}
