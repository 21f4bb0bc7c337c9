package repo

import (
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// By default, apt-get only warns about an unreachable mirror. A rolling reboot would then leave the hosts unpatched.
func TestAptHookFailsWithoutItsMirror(t *testing.T) {
	prereq.Programs(t, "apt-get")
	mirror, root := httptest.NewServer(nil), t.TempDir()
	mirror.Close()
	for name, text := range map[string]string{
		"apt.conf":                             fmt.Sprintf("Dir %q;\nAcquire::Retries 0;\nAcquire::http::Proxy DIRECT;\n", root),
		"etc/apt/sources.list":                 "deb " + mirror.URL + " stable main\n",
		"var/lib/dpkg/status":                  "",
		"var/lib/apt/lists/partial/.keep":      "",
		"var/cache/apt/archives/partial/.keep": "",
	} {
		file := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	hook := exec.Command("contrib/upgrade/apt")
	hook.Env = append(hook.Environ(), "LC_ALL=C", "APT_CONFIG="+filepath.Join(root, "apt.conf"))
	if out, err := hook.CombinedOutput(); err == nil || !strings.Contains(string(out), "E: Failed to fetch "+mirror.URL) {
		t.Errorf("the hook ended with %v; want an error that names the mirror:\n%s", err, out)
	}
}
