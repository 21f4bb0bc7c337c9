package lab

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// siteDeadline bounds the return of a guest or of the check after a step.
const siteDeadline = 2 * time.Minute

// qemuDrive is an element of QEMU's answer to query-block.
type qemuDrive struct {
	Qdev      string
	Removable bool
	TrayOpen  bool `json:"tray_open"`
	Inserted  struct {
		File  string // describes the whole chain, if that differs from what the images name
		Image qemuImage
	}
}

type qemuImage struct {
	Filename string
	Size     int64      `json:"virtual-size"`
	Backing  *qemuImage `json:"backing-image"`
}

// chain returns the files of an image, the base first.
func (i *qemuImage) chain() []string {
	if i == nil || i.Filename == "" {
		return nil
	}
	var described struct{ File struct{ Filename string } }
	if json.Unmarshal([]byte(strings.TrimPrefix(i.Filename, "json:")), &described) == nil {
		return append(i.Backing.chain(), described.File.Filename)
	}
	return append(i.Backing.chain(), i.Filename)
}

// guestCounts are in the memory of a guest that runs siteCode. Both are 0 until it has booted.
type guestCounts struct{ acknowledged, atBoot uint32 }

func (g *siteGuest) readCounts() (c guestCounts, err error) {
	memory, err := g.tryHMP("xp /2wx 0x8200")
	if err == nil {
		_, err = fmt.Sscan(memory, new(string), &c.acknowledged, &c.atBoot)
	}
	return c, err
}

// awaitWriting waits until the guest has acknowledged another write on its host. It must keep its QEMU and its boot,
// unless a step has given cause for others.
func (g *siteGuest) awaitWriting(t *testing.T) {
	t.Helper()
	var first, now guestCounts
	eventually(t, siteDeadline, g.name+" writes on "+g.on.Name, func() string {
		here := g.on.Processes(QEMU(g.name))
		if g.qemu != 0 && !slices.ContainsFunc(here, func(p Process) bool { return p.pid == g.qemu }) {
			t.Fatalf("%s has lost its QEMU on %s without cause", g.name, g.on.Name)
		}
		var err error
		now, err = g.readCounts()
		if err != nil || len(here) != 1 {
			return fmt.Sprintf("it has %d QEMUs there: %v", len(here), err)
		}
		if first.acknowledged == 0 {
			first = now
		}
		if now == first {
			return fmt.Sprint("its count stays at ", now.acknowledged)
		}
		g.qemu = here[0].pid
		return ""
	})
	if g.booted && now.atBoot != g.counts.atBoot {
		t.Fatalf("%s has booted without cause", g.name)
	}
	if !g.booted && now.atBoot < g.counts.acknowledged {
		t.Fatalf("%s has booted with the count %d on its disk; want at least %d", g.name, now.atBoot, g.counts.acknowledged)
	}
	g.booted, g.counts = true, now
}

// checkGuest requires that a guest runs once, with its drives and their data.
func (p *site) checkGuest(t *testing.T, g *siteGuest) {
	t.Helper()
	g.awaitWriting(t)
	p.wantCopies(t, g.name, 1)
	titles := strings.Fields(run(t, g.on, "virsh", fmt.Sprintf("desc --title --live %s; desc --title --config %[1]s", g.name)))
	if want := []string{g.title, g.definedTitle}; !slices.Equal(titles, want) {
		t.Fatalf("%s runs and is defined with the titles %q; want %q", g.name, titles, want)
	}
	var drives []qemuDrive
	must(t, g.qmp("query-block", nil, &drives))
	var got, want, reads []string
	for _, drive := range drives {
		if drive.Removable {
			got = append(got, fmt.Sprintf("CD %v, open: %t", drive.Inserted.Image.chain(), drive.TrayOpen && !g.trayOpen))
			continue
		}
		device := strings.TrimSuffix(drive.Qdev, "/virtio-backend")
		got = append(got, fmt.Sprintf("%s %v, %d bytes", device, drive.Inserted.Image.chain(), drive.Inserted.Image.Size))
		for target, d := range g.disks {
			if diskDevice(target) == device {
				reads = append(reads, d.stamps.readFrom(imageFormat(d.image()), drive.Inserted.File))
			}
		}
	}
	want = append(want, fmt.Sprintf("CD [%s], open: false", g.medium))
	for _, target := range g.targets() {
		want = append(want, fmt.Sprintf("%s %v, %d bytes", diskDevice(target), g.disks[target].images, g.disks[target].size))
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Fatalf("%s has the drives\n%s\nwant\n%s", g.name, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if out := try(t, g.on, "sh", "-ec", strings.Join(reads, "\n")); out.Exit != 0 {
		t.Fatalf("%s has lost a write: %v", g.name, out.Err())
	}
}

// readFrom returns a command that fails unless an image has the stamps.
func (s stamps) readFrom(format, image string) string {
	command := "qemu-io -r -U -t none -f " + format
	for i, stamp := range s {
		command += fmt.Sprintf(" -c 'read -q -P %d %d 512'", stamp, (i+1)*stampGap)
	}
	return fmt.Sprintf("%s '%s'", command, image)
}

// write changes a stamp of each named disk through the guest's device, and flushes it.
func (p *site) write(t *testing.T, g *siteGuest, targets ...string) {
	t.Helper()
	for _, target := range targets {
		d := g.disks[target]
		if d.idle {
			continue
		}
		i := p.IntN(len(d.stamps))
		d.stamps[i] = byte(1 + (int(d.stamps[i])+p.IntN(254))%255)
		g.request(t, target, fmt.Sprintf("write -q -P %d %d 512", d.stamps[i], (i+1)*stampGap))
		g.request(t, target, "flush")
	}
}

// check is what must hold after each step.
func (p *site) check(t *testing.T) {
	t.Helper()
	for _, g := range p.vms {
		p.checkGuest(t, g)
		awaitService(t, siteDeadline, "vm:"+g.name, "started "+g.on.ClusterName(), g.on)
		for _, h := range p.Hosts {
			for _, reason := range []string{"destroyed", "crashed"} {
				at, err := h.lastLogged(g.name, "shutting down, reason="+reason)
				must(t, err)
				if !at.IsZero() {
					t.Fatalf("the QEMU of %s on %s has ended as %s at %s", g.name, h.Name, reason, at.Format(time.TimeOnly))
				}
			}
		}
	}
	p.awaitOK(t)
	p.notFenced(t, p.lastCut)
}

// awaitOK waits for clustat --check. It may warn of a guest that has a disk of its own host.
func (p *site) awaitOK(t *testing.T) {
	t.Helper()
	for _, h := range p.Hosts {
		eventually(t, siteDeadline, "clustat --check is OK on "+h.Name, func() string {
			out := try(t, h, "clustat", "--check")
			pinned := slices.ContainsFunc(p.vms, func(g *siteGuest) bool {
				return len(g.targets(diskIsLocal)) > 0 && strings.Contains(out.Stdout, "vm:"+g.name)
			})
			if out.Exit == 0 || out.Exit == 1 && pinned {
				return ""
			}
			time.Sleep(300 * time.Millisecond)
			return out.Stdout + out.Stderr
		})
	}
}

// watchCopies fails the test if a guest ever has two QEMUs outside its migration.
func (p *site) watchCopies(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var watcher sync.WaitGroup
	t.Cleanup(func() { cancel(); watcher.Wait() })
	watcher.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(300 * time.Millisecond) {
			for _, g := range p.vms {
				excused := p.migrating.Load() == g
				twice := len(p.host1.Processes(QEMU(g.name))) > 0 && len(p.host2.Processes(QEMU(g.name))) > 0
				if twice && !excused && p.migrating.Load() != g {
					t.Errorf("%s has a QEMU on both hosts at %s", g.name, time.Now().Format(time.TimeOnly))
					return
				}
			}
		}
	})
}
