package watchdog

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// fakeQEMU runs until the test ends.
func fakeQEMU(t *testing.T, guest string, flags uintptr) *exec.Cmd {
	t.Helper()
	return fakeNamed(t, guest, flags, "qemu-system-x86")
}

// fakeNamed is fakeQEMU for a process with another short name; it returns when
// the process has that.
func fakeNamed(t *testing.T, guest string, flags uintptr, comm string) *exec.Cmd {
	t.Helper()
	cmd := exec.Command(self())
	cmd.Args = []string{"/usr/bin/qemu-system-x86_64", "-name", "guest=" + guest + ",debug-threads=on", "-chardev", "socket,id=charmonitor"}
	cmd.Env = append(os.Environ(), partVariable+"=qemu", commVariable+"="+comm)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: flags}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	await(t, "the process has its name", func() bool {
		name, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", cmd.Process.Pid))
		return err == nil && string(name) == comm+"\n"
	})
	return cmd
}

// running wants exactly these pids.
func running(t *testing.T, p *Processes, guest string, want ...int) {
	t.Helper()
	if got, err := p.Running([]string{"none", guest}); err != nil || !slices.Equal(got, want) {
		t.Errorf("Running(%q) = %v, %v, want %v", guest, got, err, want)
	}
}

// foreign reports whether a process is not a child of this test program. The tests of other packages run real
// QEMUs at the same time. While one of those exits, it cannot be identified, and so counts as any VM.
func foreign(pid int) bool {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // a process that has ended is no child
	return !strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", os.Getpid()))
}

func TestRunning(t *testing.T) {
	p := &Processes{ignore: foreign}
	running(t, p, "running")
	a, b := fakeQEMU(t, "running", 0), fakeQEMU(t, "running", 0)
	fakeQEMU(t, "running,,not", 0)
	want := []int{a.Process.Pid, b.Process.Pid}
	slices.Sort(want)
	running(t, p, "running", want...)
	running(t, p, "running", want...)
	if err := a.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	// a zombie whose threads have all ended runs nothing
	await(t, "the killed one is gone", func() bool {
		pids, err := p.Running([]string{"running"})
		return err == nil && slices.Equal(pids, []int{b.Process.Pid})
	})
	running(t, &Processes{ignore: foreign}, "running", b.Process.Pid)
	if pids, err := p.Kill([]string{"running"}); err != nil || !slices.Equal(pids, []int{b.Process.Pid}) {
		t.Errorf("Kill = %v, %v; want %d", pids, err, b.Process.Pid)
	}
	await(t, "the other one is gone too", func() bool {
		pids, err := p.Running([]string{"running"})
		return err == nil && len(pids) == 0
	})
}

func TestOtherNameSpacesAreLeftAlone(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("name spaces need root")
	}
	fakeQEMU(t, "elsewhere", unix.CLONE_NEWPID)
	here := fakeQEMU(t, "elsewhere", 0)
	running(t, &Processes{ignore: foreign}, "elsewhere", here.Process.Pid)
}

// TestCommandLineThatCannotBeRead has a process whose memory map is locked, as
// it may be for one in state D; the reader is fake, nothing else.
func TestCommandLineThatCannotBeRead(t *testing.T) {
	vm, other := fakeQEMU(t, "locked", 0), fakeNamed(t, "shell", 0, "sh")
	locked := make(chan struct{})
	reads := make(chan int, 100)
	read := func(pid int) ([]byte, error) {
		if pid == vm.Process.Pid || pid == other.Process.Pid {
			reads <- pid
			<-locked
		}
		return readCmdline(pid)
	}
	knew, fresh := &Processes{ignore: foreign}, &Processes{read: read, ignore: foreign}
	running(t, knew, "locked", vm.Process.Pid)
	knew.mu.Lock()
	knew.read = read
	knew.mu.Unlock()
	running(t, knew, "locked", vm.Process.Pid) // it is known what it was

	for range 3 {
		if pids, err := fresh.Running([]string{"locked"}); err == nil || len(pids) != 0 || !strings.Contains(err.Error(), "cannot identify the VM") {
			t.Fatalf("Running = %v, %v, want an error: it cannot be told", pids, err)
		}
	}
	var asked []int
	for len(reads) > 0 {
		asked = append(asked, <-reads)
	}
	slices.Sort(asked)
	if got := slices.Compact(slices.Clone(asked)); len(asked) != len(got) {
		t.Errorf("read %v: more than once each", asked)
	}
	close(locked)
	await(t, "it can be told", func() bool {
		pids, err := fresh.Running([]string{"locked"})
		return err == nil && slices.Equal(pids, []int{vm.Process.Pid})
	})
}

// TestMachineWhoseFirstThreadHasEnded has no command line any more, and is a
// zombie to look at, but a thread of it is left.
func TestMachineWhoseFirstThreadHasEnded(t *testing.T) {
	cmd := exec.Command(self())
	cmd.Args = []string{"/usr/bin/qemu-system-x86_64", "-name", "guest=headless", "-chardev", "socket,id=charmonitor"}
	cmd.Env = append(os.Environ(), partVariable+"=headless")
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	t.Cleanup(func() { _ = cmd.Process.Kill(); <-ended })
	pid := cmd.Process.Pid
	knew, fresh := &Processes{ignore: foreign}, &Processes{ignore: foreign}
	await(t, "it is found, and has its name", func() bool {
		name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
		pids, err := knew.Running([]string{"headless"})
		return err == nil && slices.Equal(pids, []int{pid}) && string(name) == "qemu-system-x86\n"
	})
	stdin.Close()
	go func() { ended <- cmd.Wait() }()
	await(t, "its first thread has ended", func() bool {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		return err == nil && strings.Contains(string(stat), ") Z ")
	})
	running(t, knew, "headless", pid)
	if pids, err := fresh.Running([]string{"headless"}); err == nil || len(pids) != 0 {
		t.Errorf("Running = %v, %v, want an error: it cannot be told", pids, err)
	}
	found, err := knew.find([]string{"headless"})
	if err != nil || len(found) != 1 {
		t.Fatalf("find = %v, %v", found, err)
	}
	if err := knew.end(found[0]); err != nil {
		t.Error(err)
	}
	await(t, "it is gone", func() bool {
		pids, err := knew.Running([]string{"headless"})
		return err == nil && len(pids) == 0
	})
	running(t, fresh, "headless")
}
