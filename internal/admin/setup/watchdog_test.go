package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLoadWatchdog(t *testing.T) {
	const identity, loads = "/sys/class/watchdog/watchdog0/identity", `[ "$*" = softdog ] && : >"${0%/*}/../dev/watchdog"`
	for name, tc := range map[string]struct {
		files           map[string]string
		modprobe        string
		atBoot, problem string
		loaded          bool
	}{
		"no device":      {nil, loads, "softdog\n", "", true},
		"hardware":       {map[string]string{WatchdogDevice: "", identity: "iTCO_wdt\n"}, "exit 1", "", "", false},
		"loaded by hand": {map[string]string{WatchdogDevice: "", identity: "Software Watchdog\n", softdogFile: "# own\n"}, "exit 1", "softdog\n# own\n", "", false},
		"listed already": {map[string]string{softdogFile: "softdog\n"}, loads, "softdog\n", "", true},
		"no module":      {nil, "echo not found; exit 1", "", "not found", false},
		"container":      {map[string]string{"/run/systemd/container": "x"}, loads, "", "container", false},
	} {
		root := t.TempDir()
		write := func(file, text string) {
			os.MkdirAll(filepath.Dir(root+file), 0o755)
			os.WriteFile(root+file, []byte(text), 0o755)
		}
		write("/dev/null", "")
		write("/bin/modprobe", "#!/bin/sh\n"+tc.modprobe)
		t.Setenv("PATH", root+"/bin")
		for file, text := range tc.files {
			write(file, text)
		}
		a := loadWatchdog(t.Context(), root)
		atBoot, _ := os.ReadFile(root + softdogFile)
		problems := strings.Join(a.Problems, ";")
		if a.Loaded != tc.loaded || a.Armed || string(atBoot) != tc.atBoot || !strings.Contains(problems, tc.problem) || (problems == "") != (tc.problem == "") {
			t.Errorf("%s: %+v, and %q at boot", name, a, atBoot)
		}
	}
}
