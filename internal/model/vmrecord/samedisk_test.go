package vmrecord

import (
	"errors"
	"testing"

	"fangnetz/internal/model/conf"
)

func image(source string, inode uint64, changed int64) ImageStorage {
	return ImageStorage{Kind: SharedStorage, Mount: "/images", Share: Share{Source: source, Type: "nfs4", Inode: inode, Changed: changed}}
}

func lun(size int64) ImageStorage { return ImageStorage{Kind: SharedStorage, Size: size} }

func TestOnlyAProvenDifferenceCounts(t *testing.T) {
	const hour = 3_600_000
	cifs := func(source string, inode uint64, changed int64) ImageStorage {
		p := image(source, inode, changed)
		p.Share.Type = ""
		return p
	}
	for name, c := range map[string]struct {
		recorded, found ImageStorage
		differs         bool
	}{
		"a LUN at its old size":          {lun(2), lun(1), true},
		"a LUN that was rescanned first": {lun(1), lun(2), false},
		"an inactive volume":             {lun(2), lun(0), false},
		"a record of release 0.8":        {onShare, image("old:/vm", 1, 1), false},
		"an unreadable share":            {image("new:/vm", 1, hour), onShare, false},
		"a copied file":                  {image("new:/vm", 1, hour), image("old:/vm", 2, hour), true},
		"a block-level copy":             {image("new:/vm", 1, hour), image("old:/vm", 1, 1), true},
		"another address":                {image("a:/vm", 1, hour), image("b:/vm", 1, 2*hour), false},
		"a replica's slower clock":       {image("a:/vm", 1, hour), image("b:/vm", 1, hour-5000), false},
		"a restored file on the share":   {image("a:/vm", 1, hour), image("a:/vm", 2, 1), false},
		"CIFS under two names":           {cifs("//a/vm", 1, hour), cifs("//b/vm", 2, hour), false},
		"an old CIFS share":              {cifs("//new/vm", 1, hour), cifs("//old/vm", 2, 1), true},
	} {
		err := StorageMap{"/i": c.recorded}.Check("/i", c.found)
		if differs := errors.As(err, new(OtherShare)) || errors.As(err, new(SmallerDevice)); differs != c.differs || !differs && err != nil {
			t.Errorf("%s: %v; want a difference: %v", name, err, c.differs)
		}
	}
}

func TestRecordFollowsItsHolder(t *testing.T) {
	for name, c := range map[string]struct {
		recorded, found ImageStorage
		running         bool
		want            ImageStorage
	}{
		"a grown LUN":                   {lun(1), lun(2), true, lun(2)},
		"a cold shrink":                 {lun(2), lun(1), false, lun(2)},
		"a cold growth":                 {lun(1), lun(2), false, lun(2)},
		"a deactivated volume":          {lun(2), lun(0), false, lun(2)},
		"the first run with 0.9":        {onShare, image("a:/vm", 1, 5), true, image("a:/vm", 1, 5)},
		"a stopped VM proves nothing":   {onShare, image("a:/vm", 1, 5), false, onShare},
		"a write is no change":          {image("a:/vm", 1, 5), image("a:/vm", 1, 9), true, image("a:/vm", 1, 5)},
		"a cold move":                   {image("old:/vm", 1, 5), image("new:/vm", 2, 9), false, image("new:/vm", 2, 0)},
		"the first run after that":      {image("new:/vm", 2, 0), image("new:/vm", 2, 12), true, image("new:/vm", 2, 12)},
		"the holder gets the old share": {image("new:/vm", 2, 12), image("old:/vm", 1, 7), false, image("new:/vm", 2, 12)},
	} {
		if got := c.recorded.following(c.found, c.running); got != c.want {
			t.Errorf("%s: %+v; want %+v", name, got, c.want)
		}
	}
}

// A replicated volume keeps the inode and the ctime, so only the guest's later writes reveal the former share.
func TestFormerShareWithTheSameInode(t *testing.T) {
	old := image("old:/vm", 1, 5000)
	local := Local{Record: Record{Disks: []Disk{{Source: "/i"}}, Storage: StorageMap{"/i": old}}}
	for _, step := range []struct {
		running         bool
		changed, want   int64
		awaits, refused bool
	}{
		{running: false, changed: 5000},
		{running: true, changed: 5000, want: 5000, awaits: true},
		{running: true, changed: 65_000, want: 5000, awaits: true},
		{running: true, changed: 65_001, want: 65_001, refused: true},
		{running: true, changed: 900_000, want: 65_001, refused: true},
	} {
		local.Running = step.running
		local.Storage["/i"] = local.Storage["/i"].following(image("new:/vm", 1, step.changed), step.running)
		share, refused := local.Storage["/i"].Share, errors.As(local.Storage.Check("/i", old), new(OtherShare))
		if share.Changed != step.want || refused != step.refused || local.awaitsWrites() != step.awaits {
			t.Fatalf("%+v: the record has %+v, and refuses the former share: %v", step, share, refused)
		}
		if err := local.Storage.Check("/i", image("alias:/vm", 1, step.changed)); err != nil {
			t.Fatalf("%+v: another address of the new share: %v", step, err)
		}
	}
}

func TestFailedLookupKeepsTheShare(t *testing.T) {
	recorded := image("new:/vm", 1, 5000)
	recorded.Share.Early = true
	for _, running := range []bool{false, true} {
		if got := recorded.following(recorded.placeOnly(), running); got.Share != recorded.Share {
			t.Errorf("running %v: the record has %+v; want %+v", running, got.Share, recorded.Share)
		}
	}
}

func TestStoppedVMFollowsNoShrink(t *testing.T) {
	k, host, _ := newKeeper(t, Record{})
	storage := StorageMap{"/lun": lun(2)}
	for _, step := range []struct{ found, want int64 }{{1, 2}, {1, 2}, {2, 2}, {1, 2}} {
		k.Host = locatingHost{stubHost: host, found: lun(step.found)}
		k.followDisks(t.Context(), conf.Service{}, []Disk{{Source: "/lun"}}, storage, false)
		if got := storage["/lun"].Size; got != step.want {
			t.Fatalf("the holder sees %d bytes, and the record has %d; want %d", step.found, got, step.want)
		}
	}
}
