package blockdev

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"fangnetz/internal/testing/stored"
)

// Another spelling of an identity would refuse every VM whose record has the released one.
func TestIdentitiesOfReleases(t *testing.T) {
	stored.EachWith(t, "device-identities.json", func(t *testing.T, dir string) {
		var sample struct {
			Sysfs, Slaves map[string]string
			IDs           map[string]ID
		}
		if err := json.Unmarshal(stored.Read(t, dir, "device-identities.json"), &sample); err != nil || len(sample.IDs) == 0 {
			t.Fatalf("the sample has no identities: %v", err)
		}
		root := t.TempDir() + "/"
		for file, text := range sample.Sysfs {
			if err := errors.Join(os.MkdirAll(filepath.Dir(root+file), 0o755), os.WriteFile(root+file, []byte(text+"\n"), 0o644)); err != nil {
				t.Fatal(err)
			}
		}
		for upper, lower := range sample.Slaves {
			if err := errors.Join(os.MkdirAll(root+upper+"/slaves", 0o755), os.Symlink(root+lower, root+upper+"/slaves/"+lower)); err != nil {
				t.Fatal(err)
			}
		}
		for name, want := range sample.IDs {
			if got := At(root + name).ID(); got != want {
				t.Errorf("ID of %s = %q; the release stored %q", name, got, want)
			}
		}
	})
}
