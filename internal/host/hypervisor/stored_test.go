package hypervisor

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/stored"
)

func TestFilesOfReleases(t *testing.T) {
	stored.Decodes[diskJournal](t, "disk-move.json")
	stored.Decodes[switchoverJournal](t, "migration.json")
	stored.Decodes[pendingMetadata](t, "pending-metadata/web.json")
	// While /run is full, the journal of a migration is a symbolic link.
	stored.EachWith(t, "migration-links.json", func(t *testing.T, dir string) {
		var targets map[string]string // by file name, because a link cannot be embedded
		if err := json.Unmarshal(stored.Read(t, dir, "migration-links.json"), &targets); err != nil {
			t.Fatal(err)
		}
		for name, target := range targets {
			if err := os.Symlink(target, filepath.Join(dir, name)); err != nil {
				t.Fatal(err)
			}
		}
		want := switchoverJournal{Format: switchoverFormat, VM: "web", URI: "qemu:///system", ID: 4, Handover: cluster.HandoverSent}
		if got, err := readSwitchoverJournal(filepath.Join(dir, journalName("web"))); err != nil || got != want {
			t.Errorf("the link has the journal %+v, %v; want %+v", got, err, want)
		}
	})
}
