package setup

import (
	"os"
	"testing"
)

func TestHostUUID(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	for script, want := range map[string]string{
		"echo '<capabilities><host><uuid>u1</uuid></host></capabilities>'; echo a warning >&2": "u1",
		"echo cannot connect; exit 1": "",
	} {
		if err := os.WriteFile(dir+"/virsh", []byte("#!/bin/sh\n"+script), 0o755); err != nil {
			t.Fatal(err)
		}
		if got := hostUUID(t.Context()); got != want {
			t.Errorf("hostUUID() = %q with %q; want %q", got, script, want)
		}
	}
}
