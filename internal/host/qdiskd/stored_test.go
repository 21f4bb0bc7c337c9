package qdiskd

import (
	"testing"

	"fangnetz/internal/testing/stored"
)

func TestFilesOfReleases(t *testing.T) {
	stored.Decodes[pairedFile](t, "paired.json")
	stored.Decodes[settingsFile](t, "qdiskd.json")
	// During an upgrade, the new cmand talks to the process of the previous release.
	stored.Decodes[request](t, "qdiskd-request.json")
	stored.Decodes[reply](t, "qdiskd-reply.json")
}
