package backup

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/testing/prereq"
	"os/exec"
)

func configWith(vms string) string {
	return `<cluster name="a" config_version="3"><clusternodes><clusternode name="n1" nodeid="1"/></clusternodes><rm>` + vms + `</rm></cluster>`
}

func recordOf(t testing.TB, definition string) []byte {
	payload, err := vmrecord.Record{Definition: definition}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return append(fmt.Appendf(nil, `{"Format":1,"Hash":%q}`+"\n", vmrecord.Hash(payload)), payload...)
}

func randomBackup(t testing.TB, r *rand.Rand) Backup {
	b := Backup{Created: time.Unix(r.Int64N(1<<32), 0).UTC(), Records: map[string][]byte{}}
	vms := ""
	for i := range r.IntN(5) {
		name := fmt.Sprint([]string{"web", "a b", "..", "ü%2F"}[r.IntN(4)], i)
		if vms += `<vm name="` + name + `"/>`; r.IntN(4) > 0 {
			b.Records["vm:"+name] = recordOf(t, strings.Repeat(fmt.Sprint(r.Int()), r.IntN(200)))
		}
	}
	if b.Config = []byte(configWith(vms)); r.IntN(2) == 0 {
		b.Intent = []byte(`{"Format":1,"Cluster":"a","Locked":true}`)
	}
	return b
}

// A backup survives the round trip. After any damage it is rejected, or its content is unchanged.
func TestBackupProperties(t *testing.T) {
	rejected := 0
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 0))
		want := randomBackup(t, r)
		archive, err := want.Encode()
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if got, err := ReadBackup(bytes.NewReader(archive)); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: the round trip changes the backup: %v", seed, err)
		}
		for range 20 {
			damaged := bytes.Clone(archive)
			at := r.IntN(len(damaged))
			if _, err := ReadBackup(bytes.NewReader(damaged[:at])); err == nil {
				t.Fatalf("seed %d: the first %d of %d bytes are accepted", seed, at, len(archive))
			}
			damaged[at] ^= byte(1 + r.IntN(255))
			if got, err := ReadBackup(bytes.NewReader(damaged)); err != nil {
				rejected++
			} else if !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d: damage at byte %d changes the content", seed, at)
			}
		}
	}
	if rejected < 1800 {
		t.Errorf("only %d of 2000 damaged archives are rejected", rejected)
	}
}

type entry struct {
	name, content string
	kind          byte
}

func pack(t testing.TB, entries ...entry) []byte {
	var archive bytes.Buffer
	packed := gzip.NewWriter(&archive)
	w := tar.NewWriter(packed)
	for _, e := range entries {
		if err := w.WriteHeader(&tar.Header{Name: e.name, Typeflag: e.kind, Size: int64(len(e.content))}); err != nil {
			t.Fatal(err)
		}
		w.Write([]byte(e.content))
	}
	w.Close()
	packed.Close()
	return archive.Bytes()
}

func TestHostileBackups(t *testing.T) {
	config := entry{name: configFile, content: configWith(`<vm name="web"/>`)}
	listing := func(names string) entry {
		return entry{name: manifestFile, content: `{"format":1,"files":[` + names + `]}`}
	}
	with := func(e entry) []entry {
		return []entry{listing(fmt.Sprintf("%q,%q", min(configFile, e.name), max(configFile, e.name))), config, e}
	}
	record := string(recordOf(t, "<domain/>"))
	for want, entries := range map[string][]entry{
		"it has no backup.json":               {config},
		"format 2 is not supported":           {{name: manifestFile, content: `{"format":2}`}},
		"it has 0 of 1 files":                 {listing(`"cluster.conf"`)},
		"cluster.conf is missing or invalid":  {listing("")},
		`unexpected entry "cluster.conf"`:     {listing(`"cluster.conf"`), config, config},
		`unexpected entry "../../etc/passwd"`: with(entry{name: "../../etc/passwd", content: record}),
		`unexpected entry "/root/.profile"`:   with(entry{name: "/root/.profile"}),
		`unexpected entry "records/vm:db`:     with(entry{name: RecordFile("vm:db"), content: record}),
		"is not a regular file":               with(entry{name: RecordFile("vm:web"), kind: tar.TypeSymlink}),
		"exceeds 16 MiB":                      with(entry{name: IntentFile, content: strings.Repeat(" ", maxEntry+1)}),
		"checksum mismatch":                   with(entry{name: RecordFile("vm:web"), content: record + " "}),
		"intent.json is invalid":              with(entry{name: IntentFile, content: "null"}),
		"cannot unmarshal":                    with(entry{name: IntentFile, content: `{"Format":1,"Cluster":"a","Services":7}`}),
		"format 9 is not":                     with(entry{name: IntentFile, content: `{"Format":9,"Cluster":"a"}`}),
		`belongs to cluster "b"`:              with(entry{name: IntentFile, content: `{"Format":1,"Cluster":"b"}`}),
	} {
		if _, err := ReadBackup(bytes.NewReader(pack(t, entries...))); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("ReadBackup = %v; want %q", err, want)
		}
	}
}

// Parsing a gigabyte takes many seconds, so the size of an archive is checked first.
func TestOversizedBackupIsRefusedBeforeItIsParsed(t *testing.T) {
	prereq.Long(t)
	var zeros bytes.Buffer
	w := gzip.NewWriter(&zeros)
	w.Write(make([]byte, 1<<20))
	w.Close()
	archive := append(pack(t, entry{name: RecordFile("vm:web"), content: "invalid"}), bytes.Repeat(zeros.Bytes(), maxBackup>>20)...)
	if _, err := ReadBackup(bytes.NewReader(archive)); err == nil || !strings.Contains(err.Error(), "exceeds 1024 MiB") {
		t.Errorf("ReadBackup = %v; want the size limit", err)
	}
}

func TestBackupPackedAgainWithTar(t *testing.T) {
	want := Backup{Created: time.Unix(5, 0).UTC(), Config: []byte(configWith(`<vm name="a b"/>`)), Intent: []byte(`{"Format":1,"Cluster":"a"}`),
		Records: map[string][]byte{"vm:a b": recordOf(t, "<domain/>")}}
	archive, err := want.Encode()
	if err != nil {
		t.Fatal(err)
	}
	for _, entries := range []string{".", "records intent.json cluster.conf backup.json"} {
		repack := exec.Command("sh", "-c", "tar -xzf - && tar -czf - "+entries)
		repack.Dir, repack.Stdin = t.TempDir(), bytes.NewReader(archive)
		repacked, err := repack.Output()
		if err != nil {
			t.Fatal(err)
		}
		if got, err := ReadBackup(bytes.NewBuffer(repacked)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("tar -c %s: %+v, %v", entries, got, err)
		}
	}
}

// A bad entry is refused before the rest of the archive is read.
func TestBadEntryEndsTheReading(t *testing.T) {
	noise := make([]byte, 1<<20)
	rand.NewChaCha8([32]byte{}).Read(noise)
	archive := bytes.NewReader(pack(t, entry{name: RecordFile("vm:a"), content: "no record"}, entry{name: RecordFile("vm:b"), content: string(noise)}))
	if _, err := ReadBackup(archive); err == nil || archive.Len() < len(noise)/2 {
		t.Errorf("ReadBackup = %v, and leaves %d bytes unread", err, archive.Len())
	}
}

func TestRestoredIntentLacksMaintenanceMode(t *testing.T) {
	got, err := Backup{Intent: []byte(`{"Cluster":"a","Locked":true,"Maintenance":{"On":true}}`)}.RestoredIntent("a")
	if want := `{"Cluster":"a","Locked":true,"Restored":true}`; err != nil || string(got) != want {
		t.Errorf("RestoredIntent = %s, %v; want %s", got, err, want)
	}
}
