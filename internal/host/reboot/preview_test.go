package reboot

import (
	"errors"
	"os"
	"strings"
	"testing"
)

func TestFactsNameSlips(t *testing.T) {
	h := Host{Root: t.TempDir(), HookDir: t.TempDir()}
	t.Setenv("PATH", h.Root)
	if err := errors.Join(os.MkdirAll(h.Root+"/run/systemd/system", 0o755), os.WriteFile(h.Root+"/systemctl", []byte("#!/bin/sh\necho $STATE\n"), 0o755),
		os.WriteFile(h.HookDir+"/apt", nil, 0o644), os.WriteFile(h.HookDir+"/apt~", nil, 0o644)); err != nil {
		t.Fatal(err)
	}
	for state, want := range map[string]int{"enabled": 1, "": 1, "disabled": 2} {
		t.Setenv("STATE", state)
		if got := h.Facts(t.Context()).Warnings; len(got) != want || !strings.Contains(got[0], "apt is not executable") {
			t.Errorf("with cmand %s: %q", state, got)
		}
	}
}
