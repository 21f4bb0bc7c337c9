package startguard

import (
	"os/exec"
	"strings"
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
		for _, phase := range []string{"prepare", "migrate"} {
			hook := exec.Command("sh", g.Root+HookFile, "web"+status, phase, "begin", "-")
			hook.Stdin = strings.NewReader("<source dev='/dev/sdb'/>")
			if err := hook.Run(); (err == nil) != admitted {
				t.Errorf("%s, while cmand exits with %s: %v", phase, status, err)
			}
		}
	}
}
