package outdated

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/host/qemuproc"
)

func host(t *testing.T, files map[string]string) string {
	t.Helper()
	root := t.TempDir()
	for name, text := range files {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func mapping(permissions, path string) string {
	return fmt.Sprintf("7f00-7f01 %s 00000000 fe:01 1234                       %s\n", permissions, path)
}

func TestRebootReasons(t *testing.T) {
	const release, stat = "proc/sys/kernel/osrelease", "proc/stat"
	const bootedEarlier, bootedLater = "cpu 1\nbtime 1000\n", "btime 99999999999\n"
	oldLibc := mapping("r-xp", "/usr/lib/libc.so.6 (deleted)")
	for name, c := range map[string]struct {
		files map[string]string
		want  string
	}{
		"nothing readable": {nil, ""},
		"flag":             {map[string]string{"run/reboot-required": ""}, "/run/reboot-required exists"},
		"flag with packages": {map[string]string{"run/reboot-required": "", "run/reboot-required.pkgs": "libc6\ndbus\nlibc6\n"},
			"/run/reboot-required exists for dbus, libc6"},
		"Debian kernel": {map[string]string{release: "6.1.0-9-amd64\n", stat: bootedEarlier, "boot/vmlinuz-6.1.0-18-amd64": "", "boot/vmlinuz-6.1.0-10-amd64": ""},
			"kernel 6.1.0-18-amd64 is installed, but 6.1.0-9-amd64 is running"},
		"RHEL kernel": {map[string]string{release: "5.14.0-427.el9.x86_64", stat: bootedEarlier, "boot/vmlinuz-5.14.0-427.1.1.el9_4.x86_64": ""},
			"kernel 5.14.0-427.1.1.el9_4.x86_64 is installed, but 5.14.0-427.el9.x86_64 is running"},
		"kernel replaced": {map[string]string{release: "6.12.43+deb13-amd64", stat: bootedEarlier, "boot/vmlinuz-6.12.43+deb13-amd64": ""},
			"kernel 6.12.43+deb13-amd64 has been updated since the boot"},
		"kernel that the boot loader passed over": {map[string]string{release: "6.1.0-9-amd64", stat: bootedLater, "boot/vmlinuz-6.1.0-9-amd64": "", "boot/vmlinuz-6.1.0-18-amd64": ""}, ""},
		"older, rescue and debug kernels": {map[string]string{release: "5.14.0-427.el9.x86_64", stat: bootedEarlier,
			"boot/vmlinuz-5.14.0-70.el9.x86_64": "", "boot/vmlinuz-0-rescue-99": "", "boot/vmlinuz-5.14.0-427.el9.x86_64+debug": ""}, ""},
		"processes": {map[string]string{
			"proc/1/comm": "bash\n", "proc/1/maps": oldLibc,
			"proc/2/comm": "corosync\n", "proc/2/maps": oldLibc,
			"proc/3/comm": "cmand-watchdog\n", "proc/3/maps": oldLibc,
			"proc/4/comm": "qemu-system-x86\n", "proc/4/maps": oldLibc, "proc/4/cmdline": "qemu-system-x86_64\x00-name\x00guest=web,debug-threads=on\x00",
			"proc/5/comm": "qemu-kvm\n", "proc/5/maps": oldLibc, "proc/5/cmdline": "/usr/libexec/qemu-kvm\x00-name\x00guest=db\x00"},
			"corosync runs old code; the watchdog process runs old code; QEMU runs old code for db, web"},
		"deleted memory is no code": {map[string]string{"proc/2/comm": "qemu-kvm\n", "proc/2/maps": mapping("r-xp", "/usr/libexec/qemu-kvm") +
			mapping("rw-s", "/dev/shm/qb-1-data (deleted)") + mapping("r-xs", "/memfd:tcg-jit (deleted)") + mapping("r-xp", "/memfd:libffi (deleted)") +
			mapping("rw-p", "/hugepages/qemu_back_mem (deleted)") + mapping("r--p", "/usr/lib/locale/locale-archive (deleted)") + mapping("rw-s", "/[aio] (deleted)")}, ""},
	} {
		if got := strings.Join(RebootReasons(t.Context(), host(t, c.files)), "; "); got != c.want {
			t.Errorf("%s: RebootReasons = %q; want %q", name, got, c.want)
		}
	}
}

// TestReplacedProgram replaces a running program as a package manager does, and reads the kernel's own map.
func TestReplacedProgram(t *testing.T) {
	program, err := os.ReadFile("/bin/sh")
	if err != nil {
		t.Fatal(err)
	}
	dir := host(t, map[string]string{"corosync": string(program), "new": string(program)})
	path := filepath.Join(dir, "corosync")
	cmd := exec.Command(path, "-c", "echo; read line")
	input, _ := cmd.StdinPipe()
	output, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer input.Close()
	if _, err := output.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	files := func() []string { return Process{PID: cmd.Process.Pid}.inspect("/", qemuproc.Guests{}).Files }
	if got := files(); got != nil {
		t.Errorf("files before the upgrade = %q; want none", got)
	}
	if err := os.Rename(filepath.Join(dir, "new"), path); err != nil {
		t.Fatal(err)
	}
	if got := files(); !slices.Equal(got, []string{path}) {
		t.Errorf("files after the upgrade = %q; want %q", got, path)
	}
}

// TestDeletedCodeProperty hides deleted libraries with odd names among other lines, some of them cut short.
func TestDeletedCodeProperty(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	parts := []string{"a", " ", "  b", "/", " (deleted)", "r-xp", "ü"}
	for range 500 {
		var maps string
		var want []string
		for range r.IntN(6) {
			path := "/usr/" + parts[r.IntN(len(parts))] + parts[r.IntN(len(parts))] + ".so"
			other := mapping("rw-p", path+" (deleted)")
			maps += other[:r.IntN(len(other))] + "\n" + mapping("r-xp", path)
			if r.IntN(2) == 0 {
				maps, want = maps+mapping("r-xp", path+" (deleted)"), append(want, path)
			}
		}
		slices.Sort(want)
		if got := deletedCode(maps); !slices.Equal(got, slices.Compact(want)) {
			t.Fatalf("deletedCode(%q) = %q; want %q", maps, got, want)
		}
	}
}

func TestDNFIsAsked(t *testing.T) {
	const yes = `printf 'Core libraries or services have been updated since boot-up:\n  * microcode_ctl\n  * systemd\n\n` +
		`Reboot is required to fully utilize these updates.\n'; echo not registered >&2; exit 1`
	for _, c := range []struct {
		program, script, want string
		unknown               bool
	}{
		{"needs-restarting", `[ "$*" = -r ] && ` + yes, "needs-restarting asks for a reboot for microcode_ctl, systemd", false},
		{"dnf", `[ "$*" != "needs-restarting -r" ]`, "needs-restarting asks for a reboot", false},
		{"dnf", "echo Reboot should not be necessary.", "", false},
		{"dnf", "echo No such command: needs-restarting. >&2; exit 1", "", true},
		{"dnf", "exit 200", "", true},
	} {
		r := Inspect(t.Context(), host(t, map[string]string{"usr/bin/" + c.program: "#!/bin/sh\n" + c.script}))
		if got := strings.Join(r.Reasons(), "; "); got != c.want || (r.Unknown != nil) != c.unknown {
			t.Errorf("%+v: reasons = %q, %v", c, got, r.Unknown)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if r := Inspect(ctx, host(t, map[string]string{"usr/bin/dnf": "#!/bin/sh\nsleep 600"})); r.Unknown == nil || len(r.Reasons()) > 0 {
		t.Errorf("report with a hung dnf = %+v; want only an error", r)
	}
}
