package hypervisor

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestSocketDirectoryCreatedByAnotherMigration(t *testing.T) {
	for mkdir, succeeds := range map[string]bool{
		`command mkdir "$@"; return 1`: true, // another script was faster
		`return 1`:                     false,
	} {
		dir := filepath.Join(t.TempDir(), "cmand")
		err := exec.Command("sh", "-c", "mkdir() { "+mkdir+"; }; chgrp() { :; }; "+socketDirScript(dir)).Run()
		info, missing := os.Stat(dir)
		if ready := err == nil && missing == nil && info.Mode().Perm() == 0o730; ready != succeeds {
			t.Errorf("with mkdir as %q: ready = %v, error %v", mkdir, ready, err)
		}
	}
}
