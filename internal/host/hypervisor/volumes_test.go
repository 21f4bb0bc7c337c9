package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/domxml"
	"fangnetz/internal/model/vmrecord"
	"fangnetz/internal/sys/ssh"
	"fangnetz/internal/testing/prereq"
)

// lockTable imitates lvmlockd for this node (0) and a peer (1), whose SSH connection it also
// is. The lab's TestStorageVMs runs these cases on real LVM.
type lockTable struct {
	remote
	mu         sync.Mutex
	locks      map[string][2]string // by volume and node: "ey", "sy" or "n", as in lvchange -a
	openOnPeer bool
	moveBegins bool // a pvmove of "own" begins just before its lock is shared
}

func (l *lockTable) run(node int, script string) (string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change := regexp.MustCompile(`-a(ey|sy|n) vg/(\w+)`).FindStringSubmatch(script)
	if change == nil && l.moveBegins && l.locks["own"][0] == "sy" {
		return "dlm:vg:own:a:b:-wI-ao----\n", nil
	}
	if change == nil {
		return "dlm:vg:own:a:b:-wi\ndlm:vg:common:a:c:-wi\n", nil
	}
	mode, held := change[1], l.locks[change[2]]
	switch other := held[1-node]; {
	case mode == "n" && node == 1 && l.openOnPeer:
		return "", errors.New("in use")
	case mode == "ey" && other != "n", mode == "sy" && other == "ey":
		return "", errors.New("LV locked by other host")
	}
	held[node] = mode
	l.locks[change[2]] = held
	return "", nil
}

func (l *lockTable) Run(_ context.Context, script string) error {
	_, err := l.run(1, script)
	return err
}

func (*lockTable) Close() error { return nil }

func (l *lockTable) await(t *testing.T, when, want string) {
	t.Helper()
	eventually(t, want+" "+when, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		if got := fmt.Sprint(l.locks); !strings.Contains(got, want) {
			return errors.New(got)
		}
		return nil
	})
}

var volumeDefinition = strings.Replace(definition, "</domain>", `<devices>
<disk type='block'><source dev='/dev/vg/own'/><target dev='vda'/></disk>
<disk type='block'><source dev='/dev/vg/common'/><target dev='vdb'/><shareable/></disk>
</devices></domain>`, 1)

// hostWithVolumes returns a host whose peer has just created the volumes.
func hostWithVolumes(t *testing.T) (*Host, *lockTable) {
	h, l := driver(t), &lockTable{locks: map[string][2]string{"own": {"n", "ey"}, "common": {"n", "ey"}}}
	h.volumes.root, h.peers = t.TempDir(), []string{"peer"}
	for _, path := range []string{"/sys/kernel/dlm", "/run/lvm/lvmlockd.socket"} {
		if err := os.MkdirAll(h.volumes.root+path, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	h.volumes.shell = func(_ context.Context, script string) (string, error) { return l.run(0, script) }
	h.dial = func(context.Context, ssh.Destination) (remote, error) { return l, nil }
	return h, l
}

func TestVolumeLocksFollowVM(t *testing.T) {
	h, l := hostWithVolumes(t)
	ctx, web := t.Context(), vm("web")
	succeed := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	share := func() func(context.Context, bool) {
		unshare, err := h.shareVolumes(ctx, h.at("web")[0], l, "web")
		succeed(err)
		l.await(t, "during a migration", "common:[sy sy] own:[sy sy]")
		return unshare
	}
	l.openOnPeer = true
	if err := h.Start(ctx, web, volumeDefinition); !errors.Is(err, cluster.ErrUnstarted) || !strings.Contains(err.Error(), "peer: cannot deactivate vg/own: in use") {
		t.Fatalf("start while the peer uses the volume: %v", err)
	}
	l.openOnPeer = false
	succeed(h.Start(ctx, web, volumeDefinition))
	l.await(t, "after the start", "common:[sy n] own:[ey n]")
	share()(ctx, false)
	l.await(t, "after a failed migration", "common:[sy sy] own:[ey n]")

	share()
	h.volumes.vms.Clear() // cmand restarts
	_, err := h.Check(ctx, web, false)
	succeed(err)
	l.await(t, "after a restart during a migration", "common:[sy sy] own:[ey n]")
	succeed(h.Stop(ctx, web))
	l.await(t, "after the stop", "common:[sy sy] own:[n n]")

	succeed(h.Start(ctx, web, volumeDefinition))
	share()(ctx, true)
	l.await(t, "after a migration", "common:[sy sy] own:[n ey]")
}

func TestVolumeIsCheckedOnceShared(t *testing.T) {
	h, l := hostWithVolumes(t)
	if err := h.Start(t.Context(), vm("web"), volumeDefinition); err != nil {
		t.Fatal(err)
	}
	l.moveBegins = true
	unshare, err := h.shareVolumes(t.Context(), h.at("web")[0], l, "web")
	if err == nil || !strings.Contains(err.Error(), "pvmove") {
		t.Errorf("shareVolumes = %v; want a refusal that names pvmove", err)
	}
	l.await(t, "before the target activates it", "own:[sy n]")
	unshare(t.Context(), false)
	l.await(t, "after the refusal", "own:[ey n]")
}

func TestStartActivatesDataFile(t *testing.T) {
	prereq.Programs(t, "qemu-img")
	h, l := hostWithVolumes(t)
	dir := t.TempDir()
	sh(t, "cd %s && qemu-img create -q -f qcow2 -o data_file=data top 1M && qemu-img amend -o data_file=/dev/vg/own top", dir)
	text := strings.Replace(volumeDefinition, "type='block'><source dev='/dev/vg/own'/>", "type='file'><driver type='qcow2'/><source file='"+dir+"/top'/>", 1)
	if err := h.Start(t.Context(), vm("web"), text); err != nil {
		t.Fatal(err)
	}
	l.await(t, "after the start", "own:[ey n]")
}

func TestVolumeOfLogicalPool(t *testing.T) {
	h, locks := hostWithVolumes(t)
	l, err := h.all()[0].take()
	if err != nil {
		t.Fatal(err)
	}
	defer l.close()
	pool, err := l.StoragePoolDefineXML("<pool type='logical'><name>p</name><source><name>vg</name></source><target><path>/dev/vg</path></target></pool>", 0)
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Free()
	defer pool.Undefine()
	text := strings.Replace(volumeDefinition, "type='block'><source dev='/dev/vg/own'/>", "type='volume'><source pool='p' volume='own'/>", 1)
	if err := h.Start(t.Context(), vm("web"), text); err != nil {
		t.Fatal(err)
	}
	locks.await(t, "after the start", "own:[ey n]")
	local, err := h.ReadState(t.Context(), vm("web"), vmrecord.Record{})
	if err != nil {
		t.Fatal(err)
	}
	d := local.Disks[0]
	if d.Source != "volume:p/own" || d.Difference() != "" || !strings.Contains(d.XML, "/dev/vg/own") || !strings.Contains(local.Definition, "volume='own'") {
		t.Errorf("recorded %+v of %s; want the volume's name, its device in the live XML only, and no difference", d, local.Definition)
	}
	if err := h.Stop(t.Context(), vm("web")); err != nil {
		t.Fatal(err)
	}
	locks.await(t, "after the stop", "own:[n n]")
}

func TestDestroyDoesNotWaitForDLM(t *testing.T) {
	h, l := hostWithVolumes(t)
	if err := h.Start(t.Context(), vm("web"), volumeDefinition); err != nil {
		t.Fatal(err)
	}
	l.mu.Lock() // every LVM command hangs
	err := h.Destroy(t.Context(), "web")
	l.mu.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	l.await(t, "once DLM answers", "own:[n n]")
}

func TestBlockDevicesIncludeRecordedDisks(t *testing.T) {
	got := blockDevices(imagesOfRecord(volumeDefinition, []vmrecord.Disk{{Target: "vdc", Source: "/dev/vg/new", Hotplugged: true, Backing: []string{"/images/mid", "/dev/vg/base"},
		XML: "<disk type='block'><source dev='/dev/vg/new'/><target dev='vdc'/></disk>"}}))
	want := []blockDevice{{"/dev/vg/own", false}, {"/dev/vg/common", true}, {"/dev/vg/new", false}, {"/dev/vg/base", true}}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func imagesOfRecord(definition string, disks []vmrecord.Disk) []domxml.Disk {
	return imagesIn(startedDomain(definition, vmrecord.Record{Disks: disks}), disks)
}
