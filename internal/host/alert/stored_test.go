package alert

import (
	"testing"

	"fangnetz/internal/testing/stored"
)

func TestFilesOfReleases(t *testing.T) {
	stored.Decodes[Failure](t, "failed-scripts/mail")
}
