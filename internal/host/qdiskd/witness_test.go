package qdiskd

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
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

func TestWitnessThatLosesItsName(t *testing.T) {
	path := filepath.Join(t.TempDir(), "witness")
	create := func() {
		t.Helper()
		err := os.WriteFile(path+".new", make([]byte, 1<<20), 0o600)
		device, openErr := qdisk.Open(path+".new", os.O_RDWR)
		if err = errors.Join(err, openErr); err == nil {
			err = errors.Join(device.Format(qdisk.Header{}, func(cluster.NodeID) {}), device.Close(), os.Rename(path+".new", path))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	a := newDiskAccess(&conf.QuorumDisk{Device: path, Witness: true})
	defer a.close()
	create()
	original := a.beat(nil).Read.Identity
	expect := func(what string, members qdisk.Set, displaced, same bool) {
		t.Helper()
		own := &qdisk.Block{Node: 1, MaxScore: 1, Extension: qdisk.Extension{Format: 4, Ring: qdisk.Ring{Members: members}}}
		a.beat(own)
		if h := a.beat(own); h.err != nil || h.displaced != displaced || (h.Read.Identity == original) != same {
			t.Errorf("%s: error %v, displaced %v, identity %q after %q", what, h.err, h.displaced, h.Read.Identity, original)
		}
	}
	pair, alone := qdisk.SetOf(1, 2), qdisk.SetOf(1)
	expect("untouched", pair, false, true)
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	expect("deleted", pair, true, true)
	if err := os.WriteFile(path, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	expect("replaced by other data", pair, true, true)
	create()
	expect("replaced, on a lone node", alone, true, true)
	expect("replaced", pair, false, false)
}
