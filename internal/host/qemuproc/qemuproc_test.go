package qemuproc

import (
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestGuest(t *testing.T) {
	for _, c := range []struct {
		argv, name string
		isQEMU     bool
	}{
		{"/usr/bin/qemu-system-x86_64 -name guest=web,debug-threads=on -S", "web", true},
		{"qemu-system-aarch64 -S -name web", "web", true},
		{"/usr/libexec/qemu-kvm -name web,process=qemu:web", "web", true},
		{"/usr/bin/kvm -name debug-threads=on,guest=web", "web", true},
		{"kvm --name guest=web", "web", true},
		{"kvm -name guest=a,,b,process=x", "a,b", true},
		{"kvm -name process=guest=web", "", true},
		{"/opt/emulator -name guest=web -chardev socket,id=charmonitor,fd=3", "web", true},
		{"find -name guest=web -o -name id=charmonitor", "", false},
		{"kvm -S", "", true},
		{"kvm -name", "", true},
		{"/usr/bin/qemu-img -name web", "", false},
		{"/bin/sh /usr/bin/qemu-system-x86_64 -name web", "", false},
		{"", "", false},
	} {
		cmdline := strings.ReplaceAll(c.argv, " ", "\x00") + "\x00"
		if name, isQEMU := guest([]byte(cmdline)); name != c.name || isQEMU != c.isQEMU {
			t.Errorf("guest(%q) = %q, %v, want %q, %v", c.argv, name, isQEMU, c.name, c.isQEMU)
		}
	}
}

func FuzzGuest(f *testing.F) {
	f.Add([]byte("/usr/bin/qemu-system-x86_64\x00-name\x00guest=a,,b,debug-threads=on\x00"))
	f.Fuzz(func(t *testing.T, cmdline []byte) {
		if name, isQEMU := guest(cmdline); name != "" && !isQEMU {
			t.Errorf("guest(%q) has a name, and is no QEMU", cmdline)
		}
	})
}

func TestAnyNameSurvivesTheCommandLine(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	parts := []string{"a", ",", "=", " ", "guest=", "-name", "ü"}
	for range 500 {
		want := ""
		for range 1 + r.IntN(5) {
			want += parts[r.IntN(len(parts))]
		}
		cmdline := "vmm\x00-name\x00guest=" + strings.ReplaceAll(want, ",", ",,") + ",debug-threads=on\x00-chardev\x00socket,id=charmonitor\x00"
		if got, _ := guest([]byte(cmdline)); got != want {
			t.Fatalf("guest(%q) = %q; want %q", cmdline, got, want)
		}
	}
}

// The test process stands in for a QEMU whose command line cannot be read.
func TestIdentifyAndShellTest(t *testing.T) {
	pid := strconv.Itoa(os.Getpid())
	for title, c := range map[string]struct {
		comm, flags, file, number string
		locked                    bool
		name                      string
		isQEMU, shell             bool
	}{
		"any emulator":     {comm: "vmm", file: "my web", number: pid, locked: true, name: "my web", isQEMU: true, shell: true},
		"libvirt's driver": {comm: "libvirtd", file: "driver", number: pid, locked: true},
		"an exited guest":  {comm: "sh", file: "my web", number: "99999999"},
		"an empty file":    {comm: "sh", file: "my web"},
		"a reused PID":     {comm: "sh", file: "my web", number: pid, shell: true},
		"Debian's kvm":     {comm: "kvm", isQEMU: true, shell: true},
		"set_process_name": {comm: "qemu:web", isQEMU: true, shell: true},
		"a kernel thread":  {comm: "kvm", flags: "2129984", shell: true},
		"the guest agent":  {comm: "qemu-ga"},
	} {
		root := t.TempDir()
		write := func(name, text string) *os.File {
			_ = os.MkdirAll(filepath.Dir(root+name), 0o755) // Create reports a failure
			f, err := os.Create(root + name)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { f.Close() })
			f.WriteString(text)
			return f
		}
		write("/proc/"+pid+"/comm", c.comm+"\n")
		write("/proc/"+pid+"/stat", pid+" ("+c.comm+") S 2 0 0 0 -1 "+c.flags+" 0")
		write(statusDir+"/my web.xml", "")
		if f := write(statusDir+"/"+c.file+".pid", c.number); c.locked {
			if err := unix.FcntlFlock(f.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK, Len: 1}); err != nil {
				t.Fatal(err)
			}
		}
		if name, isQEMU := Scan(root).Identify(os.Getpid(), nil); name != c.name || isQEMU != c.isQEMU {
			t.Errorf("%s: Identify = %q, %v; want %q, %v", title, name, isQEMU, c.name, c.isQEMU)
		}
		if out, err := exec.Command("sh", "-c", ShellTest(root)).CombinedOutput(); (err == nil) != c.shell || len(out) > 0 {
			t.Errorf("%s: ShellTest gives %q, %v; want success = %v", title, out, err, c.shell)
		}
	}
}
