package app

import (
	"os"
	"testing"

	"fangnetz/internal/testing/wiretest"
)

func TestLostOutput(t *testing.T) {
	script := t.TempDir() + "/script"
	if err := os.WriteFile(script, []byte("status\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	wiretest.FullDisk(t, Run, []string{"cmand --version", "cmand simulate --config ../../../contrib/simulate/trial.conf --script " + script})
}
