package vmrecord

import (
	"errors"
	"testing"

	"fangnetz/internal/model/cluster"
)

const localDefinition = "<domain><devices><disk><source file='/base'/><target dev='vda'/></disk></devices></domain>"

func localTo(host, identity string) ImageStorage {
	return ImageStorage{Kind: LocalStorage, Origin: Origin{host, identity}}
}

func TestLocalImageOfAnotherHostIsACopy(t *testing.T) {
	for name, c := range map[string]struct {
		recorded, found ImageStorage
		refused         bool
	}{
		"a copy":                       {localTo("a", "1"), localTo("b", "2"), true},
		"devices without an identity":  {localTo("a", ""), localTo("b", ""), true},
		"a file system on a SAN":       {localTo("a", "1"), localTo("b", "1"), false},
		"a restore on the same host":   {localTo("a", "1"), localTo("a", "2"), false},
		"a move to a share":            {localTo("a", "1"), onShare, false},
		"a record of release 0.11":     {onLocalDisk, localTo("b", "2"), false},
		"an image that a hook creates": {localTo("a", "1"), ImageStorage{}, false},
	} {
		storage := StorageMap{"/base": c.recorded}
		err := storage.Check("/base", c.found)
		if refused := storage.Guarded("/base") && errors.As(err, new(LocalCopy)); refused != c.refused || (err != nil) != c.refused {
			t.Errorf("%s: %v; want a refusal: %v", name, err, c.refused)
		}
	}
}

func TestRecordLearnsTheOrigin(t *testing.T) {
	disks, own, other := []Disk{{Target: "vda", Source: "/base"}}, localTo("a", "1"), localTo("b", "2")
	for name, c := range map[string]struct {
		before, found, want ImageStorage
		disks               []Disk
		running, accepted   bool
	}{
		"a VM that has never run":     {found: own, want: own},
		"such a VM on a share":        {found: onShare},
		"a record of release 0.11":    {before: onLocalDisk, found: own, want: own, disks: disks},
		"a restored image":            {before: own, found: localTo("a", "3"), want: localTo("a", "3"), disks: disks},
		"an edit on another host":     {before: own, found: other, want: own, disks: disks},
		"a move to a share":           {before: own, found: onShare, want: onShare, disks: disks},
		"the copy has been accepted":  {found: own, want: onLocalDisk, disks: disks, accepted: true},
		"the guest runs on that copy": {before: own, found: other, want: other, disks: disks, running: true, accepted: true},
	} {
		k, host, svc := newKeeper(t, Record{UUID: "u", Definition: localDefinition, Disks: c.disks, Chains: Chains{Accepted: c.accepted}})
		k.Host, host.local.Running = locatingHost{stubHost: host, found: c.found}, c.running
		v := put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 1, Holder: 1}, Record{UUID: "u", Definition: "d", Storage: StorageMap{"/base": c.before}})
		change, _, err := k.Refresh(t.Context(), svc, cluster.RecordRole{Version: v, Holder: true})
		must(t, err)
		if r, err := Decode(change.Payload); err != nil || r.Storage["/base"] != c.want {
			t.Errorf("%s: %+v, %v; want %+v", name, r.Storage["/base"], err, c.want)
		}
	}
}

func TestFirstRecordNamesTheOrigin(t *testing.T) {
	k, host, svc := newKeeper(t, Record{UUID: "u", Definition: localDefinition})
	k.Host = locatingHost{stubHost: host, found: localTo("a", "1")}
	change, _, err := k.Refresh(t.Context(), svc, cluster.RecordRole{Editable: true})
	must(t, err)
	if r, err := Decode(change.Payload); err != nil || r.Storage["/base"] != localTo("a", "1") {
		t.Errorf("the record has %+v, %v", r.Storage, err)
	}
}

func TestMovedDisksAcceptsOnlyThisHostsCopy(t *testing.T) {
	for _, before := range []ImageStorage{localTo("a", "1"), onShare} {
		k, host, svc := newKeeper(t, Record{})
		k.Host = locatingHost{stubHost: host, found: localTo("b", "2")}
		put(t, k.Store, cluster.RecordVersion{Term: 1, Generation: 1}, Record{Disks: []Disk{{Target: "vda", Source: "/base"}}, Storage: StorageMap{"/base": before}})
		payload, err := k.Restore(t.Context(), &svc, Current, Forget{Storage: true})
		must(t, err)
		r, err := Decode(payload)
		must(t, err)
		if here, there := r.Storage.Check("/base", localTo("b", "2")), r.Storage.Check("/base", localTo("a", "1")); here != nil || there == nil {
			t.Errorf("after %+v, this host's copy gets %v, and the other one %v", before, here, there)
		}
	}
}
