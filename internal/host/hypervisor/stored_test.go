package hypervisor

import (
	"testing"

	"fangnetz/internal/testing/stored"
)

func TestFilesOfReleases(t *testing.T) {
	stored.Decodes[diskJournal](t, "disk-move.json")
	stored.Decodes[switchoverJournal](t, "migration.json")
	stored.Decodes[pendingMetadata](t, "pending-metadata/web.json")
}
