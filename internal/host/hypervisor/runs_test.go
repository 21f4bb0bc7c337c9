package hypervisor

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/host/qemuproc"
	"fangnetz/internal/model/cluster"
)

func TestShutOffNeedsTheProcessTable(t *testing.T) {
	const shutOff, noProcess = 5, 1 << 30
	for name, c := range map[string]struct {
		run       qemuproc.Run
		forgotten bool
		err       error
	}{
		"nothing":                 {},
		"a user's guest":          {run: qemuproc.Run{PIDs: []int{os.Getpid()}}},
		"a QEMU":                  {run: qemuproc.Run{QEMU: os.Getpid()}, forgotten: true},
		"a QEMU that cannot exit": {run: qemuproc.Run{QEMU: noProcess}, err: errExiting},
		"an unanswered start":     {run: qemuproc.Run{Starting: true}, err: errStarting},
	} {
		p := newPair(t)
		p.source.set("web", shutOff, 0, false)
		own, _ := p.host.daemonFor(vm("web"))
		own.pidDir, own.limits.ask, p.host.limits.cleanup = t.TempDir(), defaultLimits.ask, 0
		p.host.runs = func([]string) (map[string]qemuproc.Run, error) { return map[string]qemuproc.Run{"web": c.run}, nil }
		if m, _, err := p.host.VM(t.Context(), "web"); m.Running != c.forgotten || m.Forgotten() != c.forgotten || !errors.Is(err, c.err) {
			t.Errorf("%s: VM = %+v, %v", name, m, err)
		}
		if list, err := p.host.List(t.Context()); err != nil || len(list) != 1 || list[0].Running != (c.forgotten || c.err != nil) {
			t.Errorf("%s: List = %+v, %v", name, list, err)
		}
	}
}

// The start of an earlier cmand counts until libvirtd is no longer working on it.
func TestAbandonedStart(t *testing.T) {
	const paused, startingUp, shutOff = 3, 11, 5
	p := newPair(t)
	p.host.limits.ask, p.host.starts.RunDir = defaultLimits.ask, t.TempDir()
	returned, err := (&qemuproc.Starts{RunDir: p.host.starts.RunDir}).Begin("web", p.host.uri, false)
	if err != nil {
		t.Fatal(err)
	}
	want := func(when string, starting bool) {
		t.Helper()
		p.host.VM(t.Context(), "web")
		if got := p.host.runsOf("web")["web"].Starting; got != starting {
			t.Errorf("%s, Starting is %v", when, got)
		}
	}
	p.source.set("web", shutOff, 0, false)
	want("while its caller waits", true)
	returned(false)
	p.source.set("web", paused, startingUp, true)
	want("while libvirtd works on it", true)
	p.source.set("web", shutOff, 0, false)
	want("after it has failed", false)
}

func TestAwaitStart(t *testing.T) {
	const running, paused, startingUp, shutOff = 1, 3, 11, 5
	p := newPair(t)
	p.host.limits.ask = defaultLimits.ask
	await := func(limit time.Duration) error {
		svc := vm("web")
		svc.VM.StartTimeout = limit
		return p.host.AwaitStart(t.Context(), svc, "")
	}
	wantFailure := func(err error, text string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), text) || errors.Is(err, cluster.ErrUnstarted) {
			t.Errorf("AwaitStart = %v; want %q, for a start that needs a stop", err, text)
		}
	}
	p.source.set("web", shutOff, 0, false)
	wantFailure(await(time.Minute), "libvirtd has not started the VM")
	p.source.set("web", paused, startingUp, true)
	wantFailure(await(100*time.Millisecond), "timed out")
	time.AfterFunc(50*time.Millisecond, func() { p.source.set("web", running, 1, true) })
	if err := await(time.Minute); err != nil {
		t.Errorf("AwaitStart of a start that succeeds: %v", err)
	}
}

func TestDifferenceMustBeSteady(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"open", "other"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	f, err := os.Open(dir + "/open")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	holder := exec.Command("sh", "-c", "echo; read line")
	holder.ExtraFiles = []*os.File{f}
	in, inErr := holder.StdinPipe()
	out, outErr := holder.StdoutPipe()
	if err := errors.Join(inErr, outErr, holder.Start()); err != nil {
		t.Fatal(err)
	}
	defer func() { in.Close(); holder.Wait() }()
	out.Read(make([]byte, 1)) // the shell has closed its libraries
	for answers, want := range map[string]cluster.DiscrepancyKind{"open": "", "other open": "", "missing": "", "other other": cluster.DiskReplaced} {
		compare := func() cluster.DiscrepancyKind {
			names := strings.Fields(answers)
			return openDisks{pid: holder.Process.Pid}.compare(func() ([]diskPath, error) {
				defer func() { names = names[1:] }()
				return []diskPath{{"vda", filepath.Join(dir, names[0])}}, nil
			}).found.Kind
		}
		if got := compare(); got != want {
			t.Errorf("if libvirt names %s, the discrepancy is %q; want %q", answers, got, want)
		}
	}
}

func TestUndoCancellation(t *testing.T) {
	const status = "<domstatus><job async='migration out' " + canceledPhase + " flags='0x1'/><domain id='7'/></domstatus>"
	file := filepath.Join(t.TempDir(), "web.xml")
	for id, want := range map[uint]string{7: strings.Replace(status, canceledPhase, transferredPhase, 1), 8: status} {
		err := errors.Join(os.WriteFile(file, []byte(status), 0o600), undoCancellation(file, id))
		if got, _ := os.ReadFile(file); err != nil || string(got) != want {
			t.Errorf("for the run %d, the file is %s, %v", id, got, err)
		}
	}
}

func TestManualStartBesideAQEMU(t *testing.T) {
	h := newPair(t).host
	exits := time.Now().Add(time.Hour)
	h.runs = func([]string) (map[string]qemuproc.Run, error) {
		if time.Now().After(exits) {
			return map[string]qemuproc.Run{"web": {PIDs: []int{7}}}, nil // a user's guest has that name too
		}
		return map[string]qemuproc.Run{"web": {QEMU: 42}}, nil
	}
	if _, err := h.BeginManualStart(t.Context(), "web"); err == nil || !strings.Contains(err.Error(), "process 42") {
		t.Errorf("beside a forgotten guest: %v", err)
	}
	exits = time.Now().Add(exitTime / 4)
	if _, err := h.BeginManualStart(t.Context(), "web"); err != nil {
		t.Errorf("beside a QEMU that is exiting: %v", err)
	}
}
