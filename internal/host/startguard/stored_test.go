package startguard

import (
	"os/exec"
	"testing"

	"fangnetz/internal/testing/stored"
)

func TestFilesOfReleases(t *testing.T) {
	stored.Decodes[index](t, "guard.json")
	stored.Decodes[Override](t, "guard-override.json")
}

func TestHookAdmitsStartsAfterADowngrade(t *testing.T) {
	g := installed(t)
	for status, admitted := range map[string]bool{"64": true, "1": false} {
		g.Command = []string{"/bin/sh", "-c", "exit " + status}
		must(t, g.Install(nil, nil))
		for _, before := range []string{"reconnect", "migrate"} {
			must(t, exec.Command("sh", g.Root+HookFile, "web"+status, before, "begin", "-").Run())
			if err := exec.Command("sh", g.Root+HookFile, "web"+status, "prepare", "begin", "-").Run(); (err == nil) != admitted {
				t.Errorf("prepare after %s, while cmand exits with %s: %v", before, status, err)
			}
		}
		must(t, g.InstallRestartHook())
		if out, err := exec.Command(g.Root+RestartHookFile, "-", "start", "-", "start").CombinedOutput(); err != nil {
			t.Errorf("the start of libvirtd, while cmand exits with %s: %v, %q", status, err, out)
		}
	}
}
