// Package stored lets tests read files that a release has written. testdata/RELEASE is laid out like cmand's state
// directory, and also holds the files of its run directory and of /etc/drbd.d.
//
// The release's own types and encoders wrote the files, with a value in every field. The values are arbitrary, so the
// files test the keys and types of a format, not its meaning. Never edit them: a field that is renamed keeps its key in
// a json tag.
package stored

import (
	"bytes"
	"embed"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

//go:embed testdata
var files embed.FS

// Each runs a subtest for each release, with a copy of that release's files in dir.
func Each(t *testing.T, test func(t *testing.T, dir string)) { EachWith(t, "claim.json", test) }

// EachWith is like Each, for the releases that have a file of that name.
func EachWith(t *testing.T, name string, test func(t *testing.T, dir string)) {
	found, err := fs.Glob(files, "testdata/*/"+name)
	if len(found) == 0 {
		t.Fatalf("no release has %s: %v", name, err)
	}
	for _, file := range found {
		release := strings.TrimSuffix(file, "/"+name)
		t.Run(filepath.Base(release), func(t *testing.T) {
			dir := t.TempDir()
			sub, err := fs.Sub(files, release)
			if err == nil {
				err = os.CopyFS(dir, sub)
			}
			if err != nil {
				t.Fatal(err)
			}
			test(t, dir)
		})
	}
}

// Read returns the content of a file in dir.
func Read(t *testing.T, dir, name string) []byte {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// Decodes checks that the type T keeps all values of the JSON file of that name, from each release that has it.
func Decodes[T any](t *testing.T, name string) {
	EachWith(t, name, func(t *testing.T, dir string) {
		var value T
		text := Read(t, dir, name)
		if err := json.Unmarshal(text, &value); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		Keeps(t, text, value)
	})
}

// Keeps checks that value, which was read from the JSON text, encodes to the same keys and values again, as a
// rollback requires. It may have further keys.
func Keeps(t *testing.T, text []byte, value any) {
	t.Helper()
	again, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	for _, difference := range differences(fmt.Sprintf("%T", value), decode(t, again), decode(t, text)) {
		t.Error(difference)
	}
}

func decode(t *testing.T, text []byte) (value any) {
	t.Helper()
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&value); err != nil {
		t.Fatal(err)
	}
	return value
}

func differences(path string, got, want any) (found []string) {
	switch want := want.(type) {
	case map[string]any:
		if got, ok := got.(map[string]any); ok {
			for _, key := range slices.Sorted(maps.Keys(want)) {
				found = append(found, differences(path+"."+key, got[key], want[key])...)
			}
			return found
		}
	case []any:
		if got, ok := got.([]any); ok && len(got) == len(want) {
			for i := range want {
				found = append(found, differences(fmt.Sprintf("%s[%d]", path, i), got[i], want[i])...)
			}
			return found
		}
	default:
		if got == want {
			return nil
		}
	}
	return []string{fmt.Sprintf("%s = %v; the release stored %v", path, got, want)}
}
