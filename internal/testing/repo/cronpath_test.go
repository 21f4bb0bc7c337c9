package repo

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// The commands are installed in /usr/sbin, which cron's PATH lacks.
func TestInitScriptsWithThePathOfCron(t *testing.T) {
	prereq.System(t)
	script, err := os.ReadFile("contrib/etc/init")
	if err != nil {
		t.Fatal(err)
	}
	bin, sbin := t.TempDir(), t.TempDir()
	const succeeds = "#!/bin/sh\n"
	for path, text := range map[string]string{bin + "/systemctl": succeeds, sbin + "/cman_tool": succeeds, sbin + "/cmand": succeeds,
		bin + "/cman": string(script), bin + "/qdiskd": string(script), bin + "/clvmd": string(script)} {
		if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, line := range []string{"cman start", "qdiskd start", "qdiskd status", "clvmd start"} {
		name, action, _ := strings.Cut(line, " ")
		cmd := exec.Command("unshare", "--mount", "sh", "-ec", `mount --bind "$0" /usr/sbin; exec env -i "$@"`,
			sbin, "PATH="+bin+":/usr/bin:/bin", filepath.Join(bin, name), action)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v:\n%s", line, err, out)
		}
	}
}
