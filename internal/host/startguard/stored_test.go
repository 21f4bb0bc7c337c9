package startguard

import (
	"testing"

	"fangnetz/internal/testing/stored"
)

func TestFilesOfReleases(t *testing.T) {
	stored.Decodes[index](t, "guard.json")
	stored.Decodes[Override](t, "guard-override.json")
}
