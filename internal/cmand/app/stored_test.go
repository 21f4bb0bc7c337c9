package app

import (
	"testing"

	"fangnetz/internal/testing/stored"
)

func TestFilesOfReleases(t *testing.T) {
	stored.Decodes[standInOrder](t, "standin.json")
	stored.Decodes[storedInstallation](t, "installation.json")
	// With a new ID, the host would count as its own replacement.
	stored.EachWith(t, "installation.json", func(t *testing.T, dir string) {
		if id, err := installationID(paths{stateDir: dir}, "Hardware-3"); err != nil || id != "ID-2" {
			t.Errorf("installationID = %q, %v; want ID-2", id, err)
		}
	})
}
