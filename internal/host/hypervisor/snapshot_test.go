package hypervisor

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

func TestSavedStateAndItsDisk(t *testing.T) {
	dir, saved := t.TempDir(), time.Now()
	for name, changed := range map[string]time.Duration{"old": -time.Hour, "new": time.Hour} {
		write(t, dir+"/"+name, "x")
		if err := os.Chtimes(dir+"/"+name, time.Time{}, saved.Add(changed)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("loop", dir+"/loop"); err != nil {
		t.Fatal(err)
	}
	for disk, want := range map[string]string{"old": "", "missing": "", "new": "was modified or replaced after the save", "loop": "cannot determine"} {
		text := "<domain><name>web</name><devices><disk><source file='" + dir + "/" + disk + "'/></disk></devices></domain>"
		if err := checkSavedState(text, "web", "", saved, ""); err == nil && want != "" || err != nil && (want == "" || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s disk: %v; want %q", disk, err, want)
		}
	}
	for disk, want := range map[string]string{
		`<disk type='block' device='disk'><source dev='/dev/vg/web'/><target dev='vda'/></disk>`:            "disk vda is not a file",
		`<disk type='block' device='disk'><source dev='/dev/vg/web'/><target dev='vda'/><readonly/></disk>`: "",
		`<disk type='block' device='cdrom'><source dev='/dev/sr0'/><target dev='sda'/></disk>`:              "",
	} {
		if _, err := writable("<domain><devices>" + disk + "</devices></domain>"); err == nil && want != "" || err != nil && (want == "" || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v; want %q", disk, err, want)
		}
	}
}

// A disk that was brought back from a backup has the time of its backup.
func TestSavedStateAndItsReplacedDisk(t *testing.T) {
	dir := t.TempDir()
	disk, file := dir+"/web.img", dir+"/web"
	write(t, disk, "today's")
	write(t, file, "its memory")
	if err := writeNote(file, file, []string{disk}); err != nil {
		t.Fatal(err)
	}
	check := func(want string) {
		t.Helper()
		text := "<domain><name>web</name><devices><disk><source file='" + disk + "'/></disk></devices></domain>"
		err := checkSavedState(text, "web", "", time.Now(), readNote(file))
		if err == nil && want != "" || err != nil && (want == "" || !strings.Contains(err.Error(), want)) {
			t.Errorf("%v; want %q", err, want)
		}
	}
	check("")
	write(t, disk, "yesterday's")
	if err := os.Chtimes(disk, time.Time{}, time.Now().Add(-24*time.Hour)); err != nil {
		t.Fatal(err)
	}
	check("was modified or replaced after the save")
	write(t, file, "another memory") // of an earlier release
	check("")
}

// TestSnapshot saves real guests and restores them, on both hosts.
func TestSnapshot(t *testing.T) {
	prereq.Long(t)
	h := newHosts(t)
	var logged notes
	here := Open(Options{SSH: h.ssh, Note: logged.note})
	t.Cleanup(here.Close)
	eventually(t, "source's libvirtd", func() error { _, err := here.List(t.Context()); return err })
	there := h.target(t)
	dir := h.dir + "/saved"
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	g := h.guest(t, "web", 128, 0, false)
	disk := h.dir + "/web.img"
	write(t, disk, strings.Repeat("x", 1<<20))
	g = g.with(`<disk type='file' device='disk'><driver name='qemu' type='raw'/><source file='` + disk + `'/><target dev='hda' bus='ide'/></disk>`)
	g.svc.VM.Snapshot = dir
	file := dir + "/web"
	run := func(t *testing.T, what error) {
		t.Helper()
		if what != nil {
			t.Fatal(what)
		}
	}
	files := func(t *testing.T, want string) {
		t.Helper()
		if got := strings.TrimSpace(sh(t, "ls %s", dir)); got != want {
			t.Errorf("%s holds %q; want %q", dir, got, want)
		}
	}
	part := func(name string, f func(t *testing.T)) {
		if !t.Run(name, f) {
			t.FailNow()
		}
	}
	part("saved here, restored there", func(t *testing.T) {
		run(t, here.Start(t.Context(), g.svc, g.definition))
		g.booted(t)
		run(t, here.Stop(t.Context(), g.svc))
		files(t, "web\nweb.disks")
		if m := wantState(t, here, "web", "shut off"); m.Reason != "saved" {
			t.Errorf("after Stop: %+v", m)
		}
		count := len(g.numbers())
		run(t, there.Start(t.Context(), g.svc, g.definition))
		files(t, "")
		if m := wantState(t, there, "web", "running"); !m.Defined || m.Reason != "restored" {
			t.Errorf("after Start: %+v", m)
		}
		g.counts(t) // it continued where it was
		if len(g.numbers()) < count+3 {
			t.Error("it did not go on")
		}
		run(t, there.Stop(t.Context(), g.svc))
		files(t, "web\nweb.disks")
	})
	part("a state that cannot be read is left", func(t *testing.T) {
		sh(t, "cp -p %[1]s %[1]s.keep && dd if=/dev/zero of=%[1]s bs=1k count=8 conv=notrunc status=none", file)
		err := here.Start(t.Context(), g.svc, g.definition)
		if err == nil || !strings.Contains(err.Error(), "cannot restore the saved state, which is kept in "+file+": ") {
			t.Errorf("Start = %v", err)
		}
		files(t, "web\nweb.disks\nweb.keep")
		wantState(t, here, "web", "shut off")
		sh(t, "mv %[1]s.keep %[1]s", file)
	})
	part("a state that libvirt refuses is left", func(t *testing.T) {
		sh(t, "mv %[1]s %[1]s.keep && head -c 100000 %[1]s.keep >%[1]s", file)
		err := here.Start(t.Context(), g.svc, g.definition)
		if err == nil || !strings.Contains(err.Error(), "which is kept in "+file+": ") {
			t.Errorf("Start = %v", err)
		}
		files(t, "web\nweb.disks\nweb.keep")
		if m, _, err := here.VM(t.Context(), "web"); err != nil || m.Running {
			t.Errorf("after a failed restore: %+v, %v", m, err)
		}
		sh(t, "mv %[1]s.keep %[1]s", file)
	})
	part("a state older than its disk is left", func(t *testing.T) {
		sh(t, "touch -r %[1]s %[1]s.time && touch -d '+1 min' %[1]s", disk)
		err := here.Start(t.Context(), g.svc, g.definition)
		if err == nil || !strings.Contains(err.Error(), "disk "+disk+" was modified or replaced after the save") {
			t.Errorf("Start = %v", err)
		}
		files(t, "web\nweb.disks")
		sh(t, "touch -r %[1]s.time %[1]s", disk)
	})
	part("a state of another machine is left", func(t *testing.T) {
		other := strings.Replace(g.definition, "-4000-8000-", "-4000-8111-", 1)
		if err := there.Start(t.Context(), g.svc, other); err == nil || !strings.Contains(err.Error(), "a different VM") {
			t.Errorf("Start = %v", err)
		}
		h.virsh(t, there, "undefine web --managed-save")
		if err := there.Start(t.Context(), g.svc, other); err == nil || !strings.Contains(err.Error(), "the saved state belongs to a different VM") {
			t.Errorf("Start = %v", err)
		}
		files(t, "web\nweb.disks")
	})
	part("restored where it is not defined, from a file", func(t *testing.T) {
		svc, vm := g.svc, *g.svc.VM
		svc.VM, vm.XMLFile = &vm, h.dir+"/web.xml"
		write(t, vm.XMLFile, g.definition)
		run(t, there.Start(t.Context(), svc, ""))
		if m := wantState(t, there, "web", "running"); m.Defined || m.Reason != "restored" {
			t.Errorf("after Start: %+v", m)
		}
		g.counts(t)
		files(t, "")
		run(t, there.Destroy(t.Context(), "web"))
	})
	part("what cannot be saved is shut down", func(t *testing.T) {
		svc, vm := g.svc, *g.svc.VM
		svc.VM, vm.Snapshot, vm.StopTimeout = &vm, dir+"/none", time.Second
		run(t, here.Start(t.Context(), svc, g.definition))
		run(t, here.Stop(t.Context(), svc))
		logged.want(t, "web: cannot save the VM's state to "+dir+"/none/web, shutting it down instead: ")
		if m := wantState(t, here, "web", "shut off"); m.Reason != "destroyed" {
			t.Errorf("after Stop: %+v", m)
		}
		files(t, "")
	})
	part("what takes too long to save is shut down", func(t *testing.T) {
		svc, vm := g.svc, *g.svc.VM
		svc.VM, vm.StopTimeout = &vm, time.Microsecond
		for range 10 { // a young guest may be saved before it can be aborted
			run(t, here.Start(t.Context(), g.svc, g.definition))
			run(t, here.Stop(t.Context(), svc))
			if m := wantState(t, here, "web", "shut off"); m.Reason == "destroyed" {
				logged.want(t, "shutting it down instead: timed out after 1µs")
				files(t, "")
				return
			}
			files(t, "web\nweb.disks")
			run(t, errors.Join(os.Remove(file), os.Remove(noteFile(file))))
		}
		t.Error("it was saved ten times in no time")
	})
}
