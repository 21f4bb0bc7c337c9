package rgmanager

import (
	"encoding/json"
	"strings"
	"testing"
)

// TestReason checks that the state holds no wording, and that arguments are never expanded.
func TestReason(t *testing.T) {
	m, j := &Manager{}, &job{}
	m.addReason(j, m.because(whySeenOn, "{1}%s"))
	m.addReason(j, m.because(whyFrozen))
	data, err := json.Marshal(j.Why)
	if err != nil || strings.Contains(string(data), " ") {
		t.Errorf("the state stores %s, %v", data, err)
	}
	const want = "the service was detected on {1}%s; the service is frozen"
	var got reason
	if err := json.Unmarshal(data, &got); err != nil || got.String() != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
