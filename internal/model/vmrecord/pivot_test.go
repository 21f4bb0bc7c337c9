package vmrecord

import (
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/atomicfile"
)

func TestLostPivots(t *testing.T) {
	on := func(image string) Record { return Record{Disks: []Disk{{Target: "vda", Source: image}}} }
	for name, c := range map[string]struct {
		seen, recorded string // the images that this node sees in turn, and the one in the cluster's record
		want           []LostPivot
	}{
		"a failover":                    {"base off", "base", nil},
		"a snapshot after the failover": {"base off", "top", nil},
		"a recorded snapshot":           {"top off", "top", nil},
		"a record that lags":            {"top", "base", nil},
		"a snapshot and its commit":     {"top base off", "base", nil},
		"an interrupted disk move":      {"paused off", "base", nil},
		"an unrecorded snapshot":        {"top off", "base", []LostPivot{{"vda", "top", "base"}}},
		"the same, and a start here":    {"top off base", "base", []LostPivot{{"vda", "top", "base"}}},
	} {
		files, svc := InStateDir(t.TempDir(), atomicfile.Disk{}), conf.Service{Type: "vm", Name: "web"}
		store, err := Open(files, 1)
		for image := range strings.FieldsSeq(c.seen) {
			Keeper{Store: store}.notePivots(svc, Local{Record: on(image), Running: image != "off", Paused: image == "paused"}, on("base"))
			if err == nil {
				err = store.SavePivots("vm:web")
			}
			if err == nil {
				store, err = Open(files, 1) // cmand can restart at any time
			}
		}
		if got := store.TakeLostPivots("vm:web", on(c.recorded)); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: the lost pivots are %v, %v; want %v", name, got, err, c.want)
		}
		if again := store.TakeLostPivots("vm:web", on(c.recorded)); len(again) > 0 {
			t.Errorf("%s: %v is reported twice", name, again)
		}
	}
}

func TestUnseenPivotOutlastsARestart(t *testing.T) {
	const snapshot = `<domain><devices><disk type='file' device='disk'><source file='/top'/>
		<backingStore type='file'><source file='/base'/></backingStore><target dev='vda'/></disk></devices></domain>`
	recorded := Record{UUID: "u", Definition: domainWith(t, "vda=/base").String(), Disks: []Disk{{Target: "vda", Source: "/base"}}}
	k, _, svc := newKeeper(t, Record{UUID: "u", Definition: snapshot})
	put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 1, Holder: 1}, recorded)
	v := put(t, k.Store, cluster.RecordVersion{Term: 2, Generation: 2, Holder: 2}, recorded)
	_, _, err := k.Refresh(t.Context(), svc, cluster.RecordRole{Version: v, Quiet: true})
	must(t, err)
	if _, err := Read(k.Store.files, service, "local-1"); err != nil {
		t.Fatalf("the definition was not archived: %v", err)
	}
	restarted, err := Open(k.Store.files, 1)
	must(t, err)
	if got, want := restarted.TakeLostPivots(service, recorded), []LostPivot{{"vda", "/top", "/base"}}; !slices.Equal(got, want) {
		t.Errorf("the lost pivots are %v; want %v", got, want)
	}
}
