package app

import (
	"os"
	"path/filepath"
	"testing"

	"fangnetz/internal/host/qemuproc"
	"fangnetz/internal/host/startguard"
)

// Without cmand, the guard admits only a start with an override.
func TestGuardMarksEachStartThatItAdmits(t *testing.T) {
	for _, c := range []struct {
		name, step               string
		incoming, allowed, marks bool
	}{
		{"web", "prepare", false, true, true},
		{"web", "prepare", false, false, false},
		{"web", "prepare", true, true, true}, // an offline migration has preceded it
		{"web", "started", true, true, false},
		{"unmanaged", "prepare", false, true, false},
	} {
		dir := t.TempDir()
		p := paths{runDir: dir, stateDir: dir, socket: filepath.Join(dir, "none")}
		t.Setenv(startguard.StepVariable, c.step)
		err := os.WriteFile(filepath.Join(dir, "guard.json"), []byte(`{"Format":1,"VMs":[{"Name":"web","Service":"vm:web"}]}`), 0o600)
		if err == nil && c.allowed {
			err = startGuard(p).Allow(c.name, "root")
		}
		if err != nil {
			t.Fatal(err)
		}
		refusal := admitStart(t.Context(), p, c.name, "<domain/>", c.incoming)
		marked := (&qemuproc.Starts{RunDir: dir}).Among([]string{c.name})[c.name].Starting
		if (refusal == nil) != c.allowed || marked != c.marks {
			t.Errorf("%+v: the refusal is %v, and the mark %v", c, refusal, marked)
		}
	}
}
