package vmrecord

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/atomicfile"
)

const service = "vm:a/../b c"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func withTPM(definition, tpm string) Record {
	return Record{UUID: "u", Definition: definition, TPM: &State{Path: "/tpm", Files: map[string][]byte{"state": []byte(tpm)}}}
}

func newStore(t *testing.T) *Store {
	s, err := Open(InStateDir(t.TempDir(), atomicfile.Disk{}), 1)
	must(t, err)
	return s
}

// put stores a generation. If this node is its holder, the node has proposed it.
func put(t *testing.T, s *Store, v cluster.RecordVersion, r Record) cluster.RecordVersion {
	t.Helper()
	payload, err := r.Encode()
	must(t, err)
	if v.Holder == s.local {
		s.extendBasis(t.Context(), service, generation{Hash(payload), v.Modified})
	}
	return receive(t, s, v, r)
}

// receive stores a generation that another node has sent.
func receive(t *testing.T, s *Store, v cluster.RecordVersion, r Record) cluster.RecordVersion {
	t.Helper()
	payload, err := r.Encode()
	must(t, err)
	v.Hash = Hash(payload)
	must(t, s.Receive(service, Encoded{Version: v, Payload: payload}))
	_, err = s.Flush(service)
	must(t, err)
	return v
}

func TestNewestSurvivesReopening(t *testing.T) {
	s := newStore(t)
	want := put(t, s, cluster.RecordVersion{Term: 2, Generation: 5}, withTPM("new", "x"))
	put(t, s, cluster.RecordVersion{Term: 1, Generation: 9}, withTPM("from a fenced node", "y"))
	s, err := Open(s.files, 1)
	must(t, err)
	got, err := s.Newest(service)
	must(t, err)
	if diff := cmp.Diff(Copy{Current, want, withTPM("new", "x")}, got); diff != "" {
		t.Error(diff)
	}
	if info, err := os.Stat(s.files.Path(service, Current)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("record file: %v, %v; want mode 0600", info, err)
	}
}

func TestTPMWritesDoNotPushOutDefinitions(t *testing.T) {
	s := newStore(t)
	put(t, s, cluster.RecordVersion{Generation: 1}, withTPM("old", "0"))
	for g := uint64(2); g < 3*keptPerKind; g++ {
		put(t, s, cluster.RecordVersion{Generation: g}, withTPM("new", fmt.Sprint(g)))
	}
	copies, err := Copies(s.files, service)
	must(t, err)
	if oldest := copies[len(copies)-1]; len(copies) != keptPerKind+2 || oldest.Definition != "old" {
		t.Errorf("%d copies, the oldest is %s; want %d and the old definition", len(copies), oldest.ID, keptPerKind+2)
	}
}

func TestFileOfLaterFormatIsReportedAndKept(t *testing.T) {
	files, later := newStore(t).files, []byte("{\"Format\":2}\nfuture")
	must(t, files.Write(service, Current, later))
	s, err := Open(files, 1)
	if err == nil || !strings.Contains(err.Error(), "current:1: record format 2") {
		t.Errorf("Open: %v", err)
	}
	put(t, s, cluster.RecordVersion{Generation: 1}, withTPM("d", "x"))
	if kept, _ := files.Read(service, "unreadable-1"); !bytes.Equal(kept, later) {
		t.Errorf("kept %q", kept)
	}
}

// A damaged file is rejected or has its original content.
func TestDamagedFiles(t *testing.T) {
	rng, s := rand.New(rand.NewPCG(26, 1)), newStore(t)
	for g := range uint64(20) {
		want := withTPM(strings.Repeat("<é\x00>", rng.IntN(300)), fmt.Sprint("secret", rng.Uint64()))
		put(t, s, cluster.RecordVersion{Generation: g + 1}, want)
		whole, err := s.files.Read(service, Current)
		must(t, err)
		for i := range 30 {
			data := bytes.Clone(whole)
			if at := rng.IntN(len(data)); i%2 == 1 {
				data = data[:at]
			} else if i > 0 {
				data[at] ^= 1 << rng.IntN(8)
			}
			must(t, os.WriteFile(s.files.Path(service, "damaged"), data, 0o600))
			got, err := Read(s.files, service, "damaged")
			if err == nil && !cmp.Equal(got.Record, want) || err != nil && i == 0 {
				t.Fatalf("generation %d, variant %d: %v, %s", g+1, i, err, cmp.Diff(want, got.Record))
			}
		}
	}
}

func TestOnlyRecipientsCanOpen(t *testing.T) {
	sender, member, listener := NewKeyPair(), NewKeyPair(), NewKeyPair()
	secret := []byte("storage root key")
	sealed, err := sender.Seal(secret, [][]byte{sender.PublicKey(), member.PublicKey()})
	must(t, err)
	if got, err := member.Open(sealed); err != nil || !bytes.Equal(got, secret) {
		t.Errorf("a recipient read %q, %v", got, err)
	}
	if _, err := listener.Open(sealed); err == nil || bytes.Contains(sealed, secret) {
		t.Error("a listener can read the payload")
	}
	for n := range sealed {
		if _, err := member.Open(sealed[:n]); err == nil {
			t.Errorf("accepted a message truncated to %d bytes", n)
		}
	}
}

func TestFailingWritesAreReportedOnce(t *testing.T) {
	s := newStore(t)
	var got []bool
	for _, err := range []error{os.ErrPermission, os.ErrClosed, nil, os.ErrPermission} {
		got = append(got, s.BeginsFailing(service, err))
	}
	if fmt.Sprint(got) != "[true false false true]" {
		t.Errorf("BeginsFailing: %v; want true for the first and the last", got)
	}
}
