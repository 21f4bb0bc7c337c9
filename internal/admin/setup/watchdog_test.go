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

func TestCheckWatchdog(t *testing.T) {
	for name, tc := range map[string]struct{ modprobe, holder, device, problem string }{
		"softdog can be loaded": {modprobe: `[ "$*" = "-n softdog" ]`},
		"no module":             {modprobe: "echo not found; exit 1", problem: "not found"},
		"cmand has it":          {holder: watchdogProcess, device: WatchdogDevice},
		"systemd has it":        {holder: "systemd", device: WatchdogDevice + "0", problem: "RuntimeWatchdogSec=0"},
		"systemd has another":   {holder: "systemd", device: WatchdogDevice + "1"},
		"a daemon has it":       {holder: "watchdog-mux", device: WatchdogDevice, problem: `"watchdog-mux" holds`},
	} {
		root := t.TempDir()
		for _, dir := range []string{"/bin", "/dev", "/proc/7/fd"} {
			os.MkdirAll(root+dir, 0o755)
		}
		os.WriteFile(root+"/bin/modprobe", []byte("#!/bin/sh\n"+tc.modprobe), 0o755)
		t.Setenv("PATH", root+"/bin")
		if tc.holder != "" {
			os.WriteFile(root+WatchdogDevice, nil, 0o600)
			os.WriteFile(root+"/proc/7/comm", []byte(tc.holder+"\n"), 0o600)
			os.Symlink(tc.device, root+"/proc/7/fd/3")
		}
		err := checkWatchdog(t.Context(), root)
		if (err == nil) != (tc.problem == "") || err != nil && !strings.Contains(err.Error(), tc.problem) {
			t.Errorf("%s: %v; want %q", name, err, tc.problem)
		}
		if got := armed(root); got != (tc.holder == watchdogProcess) {
			t.Errorf("%s: armed = %v", name, got)
		}
	}
}
