package hypervisor

import (
	"testing"

	"fangnetz/internal/testing/stored"
)

func TestFilesOfReleases(t *testing.T) {
	stored.Decodes[pendingMetadata](t, "pending-metadata/web.json")
}
