package vmrecord

import (
	"context"
	"errors"
	"maps"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

var onShare, onLocalDisk = ImageStorage{Kind: SharedStorage, Mount: "/images"}, ImageStorage{Kind: LocalStorage}

// locatingHost finds every image at one place.
type locatingHost struct {
	*stubHost
	found ImageStorage
	err   error
}

func (h locatingHost) Locate(context.Context, conf.Service, string) (ImageStorage, error) {
	return h.found, h.err
}

func TestRecordLearnsPlaces(t *testing.T) {
	base, overlay := []Disk{{Target: "vda", Source: "/base"}}, []Disk{{Target: "vda", Source: "/overlay", Backing: []string{"/base"}}}
	for name, c := range map[string]struct {
		before  StorageMap
		disks   []Disk
		stopped bool
		found   ImageStorage
		want    StorageMap
	}{
		"a record of release 0.4":     {nil, base, false, onShare, StorageMap{"/base": onShare}},
		"that of a stopped VM":        {nil, base, true, onShare, StorageMap{"/base": onShare}},
		"a local disk":                {nil, base, false, onLocalDisk, StorageMap{"/base": onLocalDisk}},
		"a disk moved to a share":     {StorageMap{"/base": onLocalDisk}, base, true, onShare, StorageMap{"/base": onShare}},
		"the share was unmounted":     {StorageMap{"/base": onShare}, base, false, onLocalDisk, StorageMap{"/base": onShare}},
		"the holder lacks the mount":  {StorageMap{"/base": onShare}, base, true, onLocalDisk, StorageMap{"/base": onShare}},
		"a local overlay":             {StorageMap{"/base": onShare}, overlay, false, onLocalDisk, StorageMap{"/base": onShare, "/overlay": onLocalDisk}},
		"the overlay was committed":   {StorageMap{"/base": onShare, "/overlay": onShare}, base, false, ImageStorage{}, StorageMap{"/base": onShare}},
		"the disks were forgotten":    {StorageMap{"/base": onShare}, nil, true, ImageStorage{}, StorageMap{"/base": onShare}},
		"the image is missing so far": {nil, base, true, ImageStorage{}, nil},
	} {
		k, host, svc := newKeeper(t, Record{UUID: "u", Definition: "edited", Disks: c.disks})
		k.Host, host.local.Running = locatingHost{stubHost: host, found: c.found}, !c.stopped
		v := put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 1, Holder: 1}, Record{UUID: "u", Definition: "d", Storage: c.before})
		change, _, err := k.Refresh(t.Context(), svc, cluster.RecordRole{Version: v, Holder: true})
		must(t, err)
		if r, err := Decode(change.Payload); err != nil || !maps.Equal(r.Storage, c.want) {
			t.Errorf("%s: %v, %v; want %v", name, r.Storage, err, c.want)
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
	replica := ImageStorage{Kind: ReplicatedStorage}
	for _, recorded := range []ImageStorage{{}, onLocalDisk, onShare, replica} {
		for _, found := range []ImageStorage{{}, onLocalDisk, onShare, replica} {
			want := found == onLocalDisk && (recorded == onShare || recorded == replica)
			if err := (StorageMap{"/base": recorded}).Check("/base", found); (err != nil) != want {
				t.Errorf("recorded %v, found %v: %v", recorded, found, err)
			}
		}
	}
}

func TestRestoreKeepsPlaces(t *testing.T) {
	k, _, svc := newKeeper(t, Record{})
	put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 1}, Record{Storage: StorageMap{"/base": onShare}})
	for _, forget := range []Forget{{}, {Disks: true}, {Storage: true}} {
		payload, err := k.Restore(t.Context(), &svc, Current, forget)
		must(t, err)
		if r, err := Decode(payload); err != nil || r.Storage.Guarded("/base") == forget.Storage {
			t.Errorf("%+v: %v, %v", forget, r.Storage, err)
		}
	}
}

func TestRecordKeepsTheFirstIdentity(t *testing.T) {
	const lun = "/dev/mapper/mpathc"
	unknown, first, second := ImageStorage{Kind: SharedStorage}, ImageStorage{Kind: SharedStorage, Device: "31"}, ImageStorage{Kind: SharedStorage, Device: "32"}
	for name, c := range map[string]struct {
		before, found, want ImageStorage
		refused             bool
	}{
		"a VM that has never run": {ImageStorage{}, first, first, false},
		"a record of release 0.6": {unknown, first, first, false},
		"another device":          {first, second, first, true},
		"no identity here":        {first, unknown, first, false},
		"a local disk":            {unknown, ImageStorage{Kind: LocalStorage, Device: "32"}, unknown, true},
	} {
		k, host, svc := newKeeper(t, Record{UUID: "u", Definition: "<domain><devices><disk><source dev='" + lun + "'/><target dev='vda'/></disk></devices></domain>"})
		k.Host = locatingHost{stubHost: host, found: c.found}
		v := put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 1, Holder: 1}, Record{UUID: "u", Definition: "d", Storage: StorageMap{lun: c.before}})
		change, _, err := k.Refresh(t.Context(), svc, cluster.RecordRole{Version: v, Holder: true})
		must(t, err)
		r, err := Decode(change.Payload)
		must(t, err)
		if err := r.Storage.Check(lun, c.found); r.Storage[lun] != c.want || (err != nil) != c.refused {
			t.Errorf("%s: recorded %v, check %v; want %+v", name, r.Storage[lun], err, c)
		}
	}
}
