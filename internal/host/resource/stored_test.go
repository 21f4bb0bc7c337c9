package resource

import (
	"testing"

	"fangnetz/internal/testing/stored"
)

func TestFilesOfReleases(t *testing.T) {
	stored.Decodes[[]*Record](t, "journal.json")
	stored.Decodes[settledServices](t, settledFile)
}
