package mirror

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"fangnetz/internal/host/drbd"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// unlistings counts the calls of Cluster.Unlist.
type unlistings struct {
	Cluster
	count int
}

func (u *unlistings) Unlist(context.Context, string, cluster.StaleReplica) { u.count++ }

func TestOnlyALaterReadingEndsThePeersEntry(t *testing.T) {
	const inSync, syncing, alone = "Primary/Secondary UpToDate/UpToDate", "Primary/Secondary UpToDate/Inconsistent", "Primary/Unknown UpToDate/Outdated"
	type round struct {
		drbd   string
		serial int64
	}
	for name, c := range map[string]struct {
		listed cluster.NodeID
		rounds []round
		ends   bool
	}{
		"in sync again":                  {2, []round{{alone, 1}, {inSync, 1}}, true},
		"read before the entry was made": {2, []round{{inSync, 1}, {alone, 1}}, false},
		"read before a new entry":        {2, []round{{alone, 1}, {inSync, 2}, {alone, 2}}, false},
		"still resynchronizing":          {2, []round{{alone, 1}, {syncing, 1}, {syncing, 1}}, false},
		"its own entry, after a hang":    {1, []round{{inSync, 1}, {inSync, 1}}, false},
	} {
		calls := &unlistings{}
		k, r := &Keeper{Self: 1, Cluster: calls}, &resource{name: "web"}
		for _, now := range c.rounds {
			f := given(t, now.drbd)
			f.present, f.entry = true, cluster.StaleReplica{Node: c.listed, Serial: now.serial}
			k.followEntry(t.Context(), r, f)
		}
		if ends := calls.count > 0; ends != c.ends {
			t.Errorf("%s: the entry ends = %t; want %t", name, ends, c.ends)
		}
	}
}

// fixedView is a Cluster that has only a View.
type fixedView struct {
	Cluster
	view View
}

func (c fixedView) View(context.Context, cluster.NodeID, []string) View { return c.view }

// The removal of the witness drops all entries. One of them may have named this node, even if its cmand has restarted.
func TestDroppedEntriesCauseDoubt(t *testing.T) {
	disconnected := []drbd.Device{{Resource: "web", Role: "Secondary", Disk: drbd.UpToDate}}
	for _, keepsWitness := range []bool{true, false} {
		trust := Trust{At: time.Now()}
		system := System{Devices: func(context.Context) ([]drbd.Device, error) { return disconnected, nil },
			Trust: func() Trust { return trust }, SetTrust: func(next Trust) { trust = next }, LapsedAt: func() time.Time { return time.Time{} }}
		r := &resource{name: "web"}
		for _, listsStale := range []bool{true, keepsWitness} {
			k := &Keeper{Self: 1, System: system, Cluster: fixedView{view: View{Present: true, ListsStale: listsStale}},
				inventory: Inventory{Config: &conf.Config{}}, resources: map[string]*resource{"web": r}}
			if _, err := k.devices(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if r.doubted == keepsWitness {
			t.Errorf("keeps the witness = %t: doubted = %t", keepsWitness, r.doubted)
		}
	}
}

// Release 0.10 keeps its trust in the file .present, and ignores the list of stale replicas.
func TestTrustAcrossReleases(t *testing.T) {
	d := trustDir(t.TempDir())
	older := filepath.Join(string(d), ".present")
	if err := os.WriteFile(older, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if got := d.read(); got.At.IsZero() || got.Listable {
		t.Errorf("after an upgrade, the trust is %+v", got)
	}
	for _, want := range []Trust{{time.Now(), true}, {}, {time.Now(), false}, {time.Now(), true}, {time.Now(), false}, {}} {
		d.write(want)
		if got := d.read(); got.At.IsZero() != want.At.IsZero() || got.Listable != want.Listable {
			t.Errorf("the trust is %+v; want %+v", got, want)
		}
		if _, err := os.Stat(older); (err == nil) != (!want.At.IsZero() && !want.Listable) {
			t.Errorf("after SetTrust(%+v), release 0.10 finds %v", want, err)
		}
	}
}
