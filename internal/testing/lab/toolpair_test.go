package lab

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// toolPair is a witnessPair on which other tools work. Its guests web and db are on a LUN each, where QEMU's lock does
// not reach the other host.
type toolPair struct {
	*witnessPair
	outside *Host // has the LUNs, but is no node; nil unless it was asked for
	luns    map[string]*Volume
}

func lunPath(name string) string { return "/dev/mapper/" + name }

// newToolPair defines the guests on host1, and writes /root/NAME.xml on every host. The cluster is not started yet.
func newToolPair(t *testing.T, hosts int) *toolPair {
	l := rack(t, hosts, programs(t)...)
	p := &toolPair{luns: map[string]*Volume{}}
	for name, size := range map[string]int64{"web": 1 << 20, "db": 1 << 20, "spare": 16 << 20} {
		var err error
		p.luns[name], err = l.AddVolume(t.Context(), name, size)
		must(t, err)
	}
	p.witnessPair = witnessPairIn(t, l, "web", "db")
	for _, w := range p.guests {
		shell(t, p.host1, fmt.Sprintf("dd if=%s of=%s conv=fsync status=none", w.image(), lunPath(w.name)))
		onLUN := strings.NewReplacer("<disk type='file'", "<disk type='block'", "file='"+w.image(), "dev='"+lunPath(w.name))
		p.writeDefinition(t, w.name, onLUN.Replace(run(t, p.host1, "virsh", "dumpxml", w.name)))
		run(t, p.host1, "virsh", "define", "/root/"+w.name+".xml")
	}
	if all := l.Hosts; hosts > 2 {
		p.outside, l.Hosts = all[2], all[:2]
		t.Cleanup(func() { l.Hosts = all })
	}
	return p
}

func (p *toolPair) writeDefinition(t *testing.T, name, text string) {
	for _, h := range p.Hosts {
		must(t, h.WriteFile("/root/"+name+".xml", text, 0o644))
	}
}

// sectorIn reads what a writer has last written to a raw image.
func sectorIn(t testing.TB, file string) (s writerSector) {
	t.Helper()
	f, err := os.Open(file)
	must(t, err)
	defer f.Close()
	must(t, binary.Read(io.NewSectionReader(f, 512, 512), binary.LittleEndian, &s))
	return s
}

// awaitProgress waits for a writer's next write to a raw image.
func awaitProgress(t *testing.T, file string) (now writerSector) {
	t.Helper()
	before := sectorIn(t, file)
	eventually(t, time.Minute, "the guest writes to "+file, func() string {
		if now = sectorIn(t, file); now.Count > before.Count {
			return ""
		}
		return fmt.Sprint("its count is ", now.Count)
	})
	return now
}

// wantOnlyOn requires that a guest on a LUN runs on one node, and has booted that many times.
func (p *toolPair) wantOnlyOn(t *testing.T, name string, h *Host, boots uint32) {
	t.Helper()
	awaitService(t, witnessDeadline, "vm:"+name, "started "+h.ClusterName(), h)
	got := awaitProgress(t, p.luns[name].file).Boot
	if other := len(p.peer(h).Processes(QEMU(name))); got != boots || other != 0 {
		t.Fatalf("%s is in boot %d, and has %d processes on the other node; want boot %d and none", name, got, other, boots)
	}
}

// wantFailure requires that a script fails with some texts in its output, and returns its exit status.
func wantFailure(t *testing.T, h *Host, script string, wants ...string) int {
	t.Helper()
	out := try(t, h, "sh", "-c", script)
	missing := func(want string) bool { return !strings.Contains(out.Stdout+out.Stderr, want) }
	if out.Exit == 0 || slices.ContainsFunc(wants, missing) {
		t.Fatalf("%s: %s: exit status %d, %s%s\nwant a failure with %q", h.Name, script, out.Exit, out.Stdout, out.Stderr, wants)
	}
	return out.Exit
}

// awaitStatus waits until clustat --json has a text.
func awaitStatus(t *testing.T, h *Host, text string) {
	t.Helper()
	eventually(t, time.Minute, "the status on "+h.Name+" has "+text, func() string {
		if out := try(t, h, "clustat", "--json"); !strings.Contains(out.Stdout, text) {
			return "status: " + out.Stdout + out.Stderr
		}
		return ""
	})
}

// inBackground starts a script. The returned function waits for its result.
func inBackground(t *testing.T, h *Host, script string) func() Output {
	result := sync.OnceValue(func() Output {
		ctx, cancel := context.WithTimeout(t.Context(), witnessDeadline)
		defer cancel()
		out, err := h.Run(ctx, "sh", "-c", script)
		if err != nil {
			out.Exit, out.Stderr = -1, out.Stderr+err.Error()
		}
		return out
	})
	go result()
	return result
}

// migrateTo returns the virsh command with which an administrator moves a guest.
func migrateTo(name string, to *Host) string {
	return fmt.Sprintf("virsh migrate --live --persistent --undefinesource %s qemu+ssh://%s/system tcp://%[2]s", name, to.ClusterName())
}

// killCmand kills a host's cmand, and starts the next one before the peer would fence the host.
func (p *witnessPair) killCmand(t *testing.T, h *Host) {
	t.Helper()
	h.Signal(syscall.SIGKILL, Named("cmand"))
	p.endUnit(t, h)
	p.startUnit(t, h)
}

// shutDown stops a host's cmand as a shutdown of the host does.
func shutDown(t *testing.T, h *Host) {
	must(t, h.WriteFile("/root/systemctl", "#!/bin/sh\necho stopping\n", 0o755))
	h.Signal(syscall.SIGTERM, Named("cmand"))
}
