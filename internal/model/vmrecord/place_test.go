package vmrecord

import (
	"context"
	"errors"
	"maps"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

var onShare, onLocalDisk = Place{SharedStorage, "/images"}, Place{Kind: LocalStorage}

// locatingHost finds every image at one place.
type locatingHost struct {
	*stubHost
	found Place
	err   error
}

func (h locatingHost) Locate(context.Context, conf.Service, string) (Place, error) {
	return h.found, h.err
}

func TestRecordLearnsPlaces(t *testing.T) {
	base, overlay := []Disk{{Target: "vda", Source: "/base"}}, []Disk{{Target: "vda", Source: "/overlay", Backing: []string{"/base"}}}
	for name, c := range map[string]struct {
		before  Places
		disks   []Disk
		stopped bool
		found   Place
		want    Places
	}{
		"a record of release 0.4":     {nil, base, false, onShare, Places{"/base": onShare}},
		"that of a stopped VM":        {nil, base, true, onShare, Places{"/base": onShare}},
		"a local disk":                {nil, base, false, onLocalDisk, Places{"/base": onLocalDisk}},
		"a disk moved to a share":     {Places{"/base": onLocalDisk}, base, true, onShare, Places{"/base": onShare}},
		"the share was unmounted":     {Places{"/base": onShare}, base, false, onLocalDisk, Places{"/base": onShare}},
		"the holder lacks the mount":  {Places{"/base": onShare}, base, true, onLocalDisk, Places{"/base": onShare}},
		"a local overlay":             {Places{"/base": onShare}, overlay, false, onLocalDisk, Places{"/base": onShare, "/overlay": onLocalDisk}},
		"the overlay was committed":   {Places{"/base": onShare, "/overlay": onShare}, base, false, Place{}, Places{"/base": onShare}},
		"the disks were forgotten":    {Places{"/base": onShare}, nil, true, Place{}, Places{"/base": onShare}},
		"the image is missing so far": {nil, base, true, Place{}, nil},
	} {
		k, host, svc := newKeeper(t, Record{UUID: "u", Definition: "edited", Disks: c.disks})
		k.Host, host.local.Running = locatingHost{stubHost: host, found: c.found}, !c.stopped
		v := put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 1, Holder: 1}, Record{UUID: "u", Definition: "d", Places: c.before})
		change, _, err := k.Refresh(t.Context(), svc, cluster.RecordRole{Version: v, Holder: true})
		must(t, err)
		if r, err := Decode(change.Payload); err != nil || !maps.Equal(r.Places, c.want) {
			t.Errorf("%s: %v, %v; want %v", name, r.Places, err, c.want)
		}
	}
}

func TestPlaceIsAskedAgainAfterAHang(t *testing.T) {
	k, host, svc := newKeeper(t, Record{UUID: "u", Definition: "d", Disks: []Disk{{Target: "vda", Source: "/base"}}})
	k.Host = locatingHost{stubHost: host, err: errors.New("the storage does not respond")}
	if change, next, err := k.Refresh(t.Context(), svc, cluster.RecordRole{Holder: true}); change == nil || next != Soon || err != nil {
		t.Errorf("Refresh: %v, %v, %v; want a record now, and another refresh soon", change, next, err)
	}
}

func TestOnlyALocalFileIsAnOldCopy(t *testing.T) {
	replica := Place{Kind: ReplicatedStorage}
	for _, recorded := range []Place{{}, onLocalDisk, onShare, replica} {
		for _, found := range []Place{{}, onLocalDisk, onShare, replica} {
			want := found == onLocalDisk && (recorded == onShare || recorded == replica)
			if err := (Places{"/base": recorded}).Check("/base", found); (err != nil) != want {
				t.Errorf("recorded %v, found %v: %v", recorded, found, err)
			}
		}
	}
}

func TestRestoreKeepsPlaces(t *testing.T) {
	k, _, svc := newKeeper(t, Record{})
	put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 1}, Record{Places: Places{"/base": onShare}})
	for _, forget := range []Forget{{}, {Disks: true}, {Places: true}} {
		payload, err := k.Restore(&svc, Current, forget)
		must(t, err)
		if r, err := Decode(payload); err != nil || r.Places.Guarded("/base") == forget.Places {
			t.Errorf("%+v: %v, %v", forget, r.Places, err)
		}
	}
}
