package app

import (
	"os"
	"testing"

	"fangnetz/internal/model/conf"
)

func TestCorosyncWithoutLegacyTransports(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	if err := os.WriteFile(dir+"/corosync", []byte("#!/bin/sh\necho Built-in features: $FEATURES pie"), 0o755); err != nil {
		t.Fatal(err)
	}
	for features, want := range map[string]int{"enforce_encryption without_udpu": 78, "unencrypted without_udpu": 78, "unencrypted udpu": 0, "": 0} {
		t.Setenv("FEATURES", features)
		if err := checkCorosyncBuild(t.Context(), dir, &conf.Config{Transport: "udpu"}); exitStatus(err) != want {
			t.Errorf("%q: %v; want exit status %d", features, err, want)
		}
	}
}
