package vmrecord

import (
	"bytes"
	"compress/gzip"
	"io"
	"testing"

	"fangnetz/internal/sys/atomicfile"
	"fangnetz/internal/testing/stored"
)

func TestFilesOfReleases(t *testing.T) {
	stored.EachWith(t, "records/web/basis", func(t *testing.T, dir string) {
		files := InStateDir(dir, atomicfile.Disk{})
		basis, err := readBasis(files, "web")
		if err != nil {
			t.Fatal(err)
		}
		stored.Keeps(t, stored.Read(t, dir, "records/web/basis"), basisContent{format, basis})
		current, err := Read(files, "web", Current)
		if got := current.Record.Storage.MediumMount("/iso/a.iso"); err != nil || got != "/iso" {
			t.Errorf("the share of the CD image is %q, %v; want /iso", got, err)
		}
	})
	stored.EachWith(t, "records/web/pivots", func(t *testing.T, dir string) {
		s, err := Open(InStateDir(dir, atomicfile.Disk{}), 1)
		if err != nil {
			t.Fatal(err)
		}
		stored.Keeps(t, stored.Read(t, dir, "records/web/pivots"), pivotsContent{format, s.pivots["web"].current})
	})
	stored.Each(t, func(t *testing.T, dir string) {
		e, err := readRecord(InStateDir(dir, atomicfile.Disk{}), "web", Current)
		if err != nil {
			t.Fatal(err)
		}
		line, _, _ := bytes.Cut(stored.Read(t, dir, "records/web/current"), []byte("\n"))
		stored.Keeps(t, line, header{format, e.Version, e.fingerprint, e.outsideBasis})

		r, err := Decode(e.Payload)
		if err != nil {
			t.Fatal(err)
		}
		text := e.Payload
		if packed, err := gzip.NewReader(bytes.NewReader(text)); err == nil { // a short record is not compressed
			if text, err = io.ReadAll(packed); err != nil {
				t.Fatal(err)
			}
		}
		stored.Keeps(t, text, r)
		for image, want := range map[string]Kind{"/vm/a": SharedStorage, "/dev/drbd0": ReplicatedStorage, "/scratch": LocalStorage} {
			if got := r.Storage[image].Kind; got != want {
				t.Errorf("the storage of %s is %q; want %q", image, got, want)
			}
		}
	})
}
