package qdiskd

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestNetworkEvidence(t *testing.T) {
	up, down := map[string]bool{"eth0": true, "spare": false}, map[string]bool{"eth0": false, "spare": false}
	for _, tt := range []struct {
		name           string
		pinged, pings  bool
		carriers       map[string]bool
		probes, faults int
	}{
		{"healthy", true, true, up, 5, 0},
		{"ping was always blocked", false, false, up, 5, 0},
		{"one lost ping", true, false, up, 1, 0},
		{"all targets are lost", true, false, up, missedPings, 1},
		{"pulled cable", true, false, down, missedPings, 2},
		{"pulled cluster cable", true, true, down, 1, 1},
		{"a link that failed long ago", true, true, down, recentProbes + 1, 0},
		{"a link that was deleted", true, true, nil, 1, 0},
	} {
		var n networkEvidence
		faults := n.record(up, tt.pinged)
		for range tt.probes {
			faults = n.record(tt.carriers, tt.pings)
		}
		if int(faults) != tt.faults {
			t.Errorf("%s: %d faults; want %d", tt.name, faults, tt.faults)
		}
	}
}

func TestPairedFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "witness.json")
	for _, text := range []string{"", "{", `{"Format":2,"Witness":"w"}`} {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil || readPaired(path) != "" {
			t.Errorf("%q: read %q, %v", text, readPaired(path), err)
		}
	}
	store := storePaired(path, slog.New(slog.DiscardHandler))
	for _, witness := range []string{"first", "", "last"} {
		store(witness)
	}
	for end := time.Now().Add(time.Minute); readPaired(path) != "last"; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("read %q", readPaired(path))
		}
	}
}
