package witness

import (
	"bytes"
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

	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/blockdev"
	"fangnetz/internal/testing/prereq"
)

// rig is the hosts n1 and n2, which have their own system files and mount one share.
type rig struct {
	Hosts
	t     *testing.T
	share string
	hosts map[string]Host
	// redirect changes the paths of a request, as a different mount or device would.
	redirect func(node, path string) string
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, share: t.TempDir(), hosts: map[string]Host{"n1": {t.TempDir()}, "n2": {t.TempDir()}}}
	r.redirect = func(_, path string) string { return path }
	r.Hosts = Hosts{Owner: Owner{Cluster: "a", Nodes: []string{"n1", "n2"}}, Ask: func(ctx context.Context, node string, q Request) Reply {
		if q.Op != Inspect {
			q.Path, q.Scratch = r.redirect(node, q.Path), r.redirect(node, q.Scratch)
		}
		return r.hosts[node].Do(ctx, q)
	}}
	for node := range r.hosts {
		r.mount(node, "0:50", "nfs4", "rw,addr=192.0.2.250")
		r.write(node, "/etc/fstab", "server:/ "+r.share+" nfs4 defaults\n")
	}
	return r
}

func (r *rig) write(node, file, text string) {
	path := r.hosts[node].Root + file
	os.MkdirAll(filepath.Dir(path), 0o755)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) mount(node, number, kind, options string) {
	r.write(node, "/proc/self/mountinfo", fmt.Sprintf("1 0 8:1 / / rw - ext4 /dev/sda1 rw\n2 1 %s / %s rw - %s source %s\n", number, r.share, kind, options))
}

// device gives n2 a block device in sysfs, such as sdb or sdb/sdb1, which lies on others.
func (r *rig) device(number, name string, on ...string) {
	root := r.hosts["n2"].Root + "/sys/"
	r.write("n2", "/sys/devices/"+name+"/slaves/.keep/x", "")
	os.RemoveAll(root + "devices/" + name + "/slaves/.keep")
	if strings.Contains(name, "/") {
		r.write("n2", "/sys/devices/"+name+"/partition", "1")
	}
	for _, lower := range on {
		os.Symlink(root+"devices/"+lower, root+"devices/"+name+"/slaves/"+filepath.Base(lower))
	}
	os.MkdirAll(root+"dev/block", 0o755)
	os.Symlink(root+"devices/"+name, root+"dev/block/"+number)
}

func (r *rig) files() []string {
	files, _ := filepath.Glob(r.share + "/*")
	return files
}

// check returns the error of Check, or else its warnings.
func (r *rig) check(path string) string {
	c, err := r.Check(r.t.Context(), path)
	if err != nil {
		return "refused: " + err.Error()
	}
	return "accepted: " + strings.Join(c.Warnings, "; ")
}

func (r *rig) want(path, verdict, part string) {
	r.t.Helper()
	if got := r.check(path); !strings.HasPrefix(got, verdict) || !strings.Contains(got, part) || part == "" && got != "accepted: " {
		r.t.Errorf("%s: %s; want %s with %q", path, got, verdict, part)
	}
}

func (r *rig) create(place string) string {
	r.t.Helper()
	c, err := r.Check(r.t.Context(), place)
	if err == nil {
		err = r.Create(r.t.Context(), c)
	}
	if err != nil {
		r.t.Fatal(err)
	}
	return c.Path
}

func TestMounts(t *testing.T) {
	kind := func(name string) func(*rig) { return func(r *rig) { r.mount("n2", "0:50", name, "rw") } }
	uses := func(rm string) func(*rig) {
		return func(r *rig) {
			r.Uses = conf.StorageUsesOf([]byte("<cluster><rm>" + strings.ReplaceAll(rm, "SHARE", r.share) + "</rm></cluster>"))
		}
	}
	for name, tc := range map[string]struct {
		prepare       func(*rig)
		verdict, part string
	}{
		"NFS":            {func(*rig) {}, "accepted", ""},
		"GFS2":           {kind("gfs2"), "refused", "blocks until"},
		"CephFS":         {kind("ceph"), "refused", "blocks it for a minute"},
		"ceph-fuse":      {kind("fuse.ceph-fuse"), "refused", "blocks it for a minute"},
		"SMB":            {kind("cifs"), "accepted", "untested with a dead peer"},
		"OCFS2":          {kind("ocfs2"), "refused", "blocks until"},
		"Gluster":        {kind("fuse.glusterfs"), "refused", "its own copy"},
		"read-only":      {func(r *rig) { r.mount("n2", "0:50", "nfs4", "ro") }, "refused", "read-only"},
		"managed mount":  {uses(`<service><netfs mountpoint="SHARE/"/></service>`), "refused", "the cluster mounts"},
		"another mount":  {uses(`<service><netfs mountpoint="SHARE2"/><ip address="192.0.2.25"/></service>`), "accepted", ""},
		"managed server": {uses(`<resources><ip address="192.0.2.250/24"/></resources>`), "refused", "a service of the cluster exports"},
		"not in fstab":   {func(r *rig) { r.write("n2", "/etc/fstab", "s:/ "+r.share+" nfs noauto\n") }, "accepted", "is not mounted at boot"},
		"served by n2":   {kind("xfs"), "accepted", "n2 serves the witness itself"},
		"loopback mount": {func(r *rig) { r.mount("n1", "0:50", "nfs4", "rw,addr=127.0.0.1") }, "accepted", "n1 serves the witness itself"},
		"mount unit": {func(r *rig) {
			r.write("n2", "/etc/fstab", "")
			r.write("n2", "/etc/systemd/system/remote-fs.target.wants/x.mount", "[Mount]\nWhere="+r.share+"\n")
		}, "accepted", "stays unmounted if its server boots after"},
		"DRBD below": {func(r *rig) {
			r.mount("n2", "253:1", "ext4", "rw")
			r.device("147:0", "drbd0")
			r.device("253:1", "dm-1", "drbd0")
		}, "refused", "is on DRBD"},
		"managed group": {func(r *rig) {
			r.mount("n2", "253:1", "ext4", "rw")
			r.device("253:1", "dm-1")
			r.write("n2", "/sys/devices/dm-1/dm/uuid", "LVM-x")
			r.write("n2", "/sys/devices/dm-1/dm/name", "my--vg-lv")
			uses(`<service><lvm vg_name="my-vg"/></service>`)(r)
		}, "refused", "volume group my-vg"},
		"two directories": {func(r *rig) {
			other := r.t.TempDir()
			r.redirect = func(node, path string) string {
				return map[string]string{"n1": path, "n2": strings.Replace(path, r.share, other, 1)}[node]
			}
		}, "refused", "n2: it does not see"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			tc.prepare(r)
			if r.want(r.share, tc.verdict, tc.part); len(r.files()) > 0 {
				t.Errorf("the check leaves %q", r.files())
			}
		})
	}
}

// A share that copies files in one direction passes half of the proof.
func TestProofNeedsBothDirections(t *testing.T) {
	r, copies := newRig(t), t.TempDir()
	r.redirect = func(node, path string) string {
		if node == "n1" || !strings.Contains(path, "probe") {
			return path
		}
		own := filepath.Join(copies, filepath.Base(path))
		if data, err := os.ReadFile(path); err == nil {
			os.WriteFile(own, data, 0o600)
		}
		return own
	}
	r.want(r.share, "refused", "n1: it does not see")
}

func TestFiles(t *testing.T) {
	r := newRig(t)
	os.WriteFile(r.share+"/empty", nil, 0o600)
	os.WriteFile(r.share+"/blank.img", make([]byte, size), 0o600)
	os.Symlink("missing", r.share+"/link")
	for _, name := range []string{"empty", "blank.img", "link"} {
		r.want(r.share+"/"+name, "refused", "exists and is not a witness")
		if r.Remove(t.Context(), r.share+"/"+name); len(r.files()) != 3 {
			t.Errorf("after %s, the files are %q", name, r.files())
		}
	}

	path := r.create(r.share)
	before, _ := os.ReadFile(path)
	r.want(path, "accepted", "")
	for _, other := range []Owner{{Cluster: "b", Nodes: r.Owner.Nodes, Configured: true}, {Cluster: "a", Nodes: []string{"n1", "n2"}}} {
		stranger := *r
		if stranger.Owner = other; other.Cluster == "a" {
			stranger.Ask = func(ctx context.Context, node string, q Request) Reply {
				q.Owner.Nodes = []string{"m1", "m2"}
				return r.Ask(ctx, node, q)
			}
		}
		stranger.want(path, "refused", "of another cluster")
		if stranger.Create(t.Context(), Choice{Path: path}) == nil || stranger.Remove(t.Context(), path) == nil {
			t.Errorf("%v may format or remove the witness", other)
		}
	}
	if after, _ := os.ReadFile(path); !bytes.Equal(before, after) || len(after) != size {
		t.Errorf("the witness has changed, or has %d bytes", len(after))
	}

	os.WriteFile(r.share+"/copy", before, 0o600)
	r.redirect = func(node, p string) string {
		if node == "n2" && p == path {
			return r.share + "/copy"
		}
		return p
	}
	r.want(path, "refused", "does not see")
}

func TestWitnessInUse(t *testing.T) {
	r := newRig(t)
	path := r.create(r.share)
	device, err := qdisk.Open(path, os.O_RDWR)
	if err != nil {
		t.Fatal(err)
	}
	defer device.Close()
	beat := qdisk.Block{Node: 1, State: qdisk.Running, MaxScore: 1, Extension: qdisk.Extension{Format: 3, Interval: 5 * time.Second}}
	device.WriteBlock(beat)
	verdict := make(chan string)
	go func() { verdict <- r.check(path) }()
	for {
		select {
		case got := <-verdict:
			if !strings.Contains(got, "writes heartbeats") {
				t.Error(got)
			}
			return
		case <-time.After(20 * time.Millisecond):
			beat.Beat++
			device.WriteBlock(beat)
		}
	}
}

func TestFind(t *testing.T) {
	r := newRig(t)
	r.write("n1", "/proc/self/mountinfo", `1 0 8:1 / / rw - ext4 /dev/sda1 rw
2 1 8:2 / /home rw - ext4 /dev/sda2 rw
3 1 0:50 / /srv/iso ro - nfs4 s:/iso ro
4 1 0:51 / /srv/vms rw - nfs4 s:/vms rw
5 1 8:3 / /srv/gfs rw - gfs2 /dev/sdb rw
6 1 8:2 /x /srv/bind rw - ext4 /dev/sda2 rw
7 1 0:52 / /run/user rw - nfs4 s:/user rw
`)
	r.write("n1", "/etc/libvirt/qemu/web.xml", `<domain><name>web</name><devices><disk type="file"><source file="/srv/vms/web.img"/></disk></devices></domain>`)
	got, err := r.hosts["n1"].survey()
	if want := []Candidate{{"/srv/vms", "", true}, {"/srv/gfs", "", false}, {"/srv/bind", "8:2/x", false}}; err != nil || !slices.Equal(got, want) {
		t.Errorf("survey() = %v, %v; want %v", got, err, want)
	}

	r = newRig(t)
	a, b, ask := r.share+"/a", r.share+"/b", r.Ask
	os.Mkdir(a, 0o755)
	os.Mkdir(b, 0o755)
	r.Ask = func(ctx context.Context, node string, q Request) Reply {
		if q.Op == Survey {
			return Reply{Mounts: []Candidate{{Point: a}, {Point: b, HasImages: node == "n2"}, {Point: "/only/" + node}}}
		}
		return ask(ctx, node, q)
	}
	if c, _, err := r.Find(t.Context()); err != nil || filepath.Dir(c.Path) != b {
		t.Errorf("Find() = %v, %v; want the mount with the images", c, err)
	}
	r.mount("n1", "0:50", "cifs", "rw")
	if c, rejected, _ := r.Find(t.Context()); c.Path != "" || !strings.Contains(strings.Join(rejected, ";"), "untested") {
		t.Errorf("on SMB, Find() = %v, %q", c, rejected)
	}
	r.mount("n1", "0:50", "nfs4", "rw,addr=127.0.0.1")
	c, rejected, err := r.Find(t.Context())
	if why := strings.Join(rejected, ";"); err != nil || c.Path != "" || !strings.Contains(why, "n1 serves "+a) || !strings.Contains(why, "only n2 mounts") {
		t.Errorf("Find() = %v, %q, %v", c, why, err)
	}
}

// loop attaches a loop device to a file.
func loop(t *testing.T, file string) string {
	out, err := exec.Command("losetup", "--show", "-f", file).CombinedOutput()
	if err != nil {
		t.Fatalf("losetup: %v: %s", err, out)
	}
	device := strings.TrimSpace(string(out))
	t.Cleanup(func() { exec.Command("losetup", "-d", device).Run() })
	return device
}

func TestDevices(t *testing.T) {
	prereq.System(t)
	prereq.Programs(t, "losetup")
	const length = 200<<20 + 512
	r, image := newRig(t), t.TempDir()+"/image"
	os.WriteFile(image, nil, 0o600)
	os.Truncate(image, length)
	device := loop(t, image)
	put := func(at int64, value byte) {
		f, _ := os.OpenFile(device, os.O_WRONLY|os.O_SYNC, 0)
		defer f.Close()
		f.WriteAt([]byte{value}, at)
	}
	for _, at := range []int64{510, probeOffset, 4 << 20, length - 1} {
		put(at, 1)
		r.want(device, "refused", "holds data")
		put(at, 0)
	}

	held, _ := os.OpenFile(device, os.O_RDONLY|os.O_EXCL, 0)
	r.want(device, "refused", "is mounted, or in use")
	held.Close()
	writer := exec.Command("sleep", "60")
	held, _ = os.OpenFile(device, os.O_WRONLY, 0)
	writer.Stdout = held
	writer.Start()
	held.Close()
	r.want(device, "refused", "has it open for writing")
	writer.Process.Kill()
	writer.Wait()

	r.write("n2", "/etc/libvirt/qemu/web.xml", `<domain><name>web</name><devices><disk type="block"><source dev="`+device+`"/></disk></devices></domain>`)
	r.want(device, "refused", "a disk of the VM web")
	r.write("n2", "/etc/libvirt/qemu/web.xml", "")

	// In the sysfs of n2, the two devices are partitions of one LUN.
	os.WriteFile(image+"2", make([]byte, size), 0o600)
	other := loop(t, image+"2")
	r.device(blockdev.Number(device), "sdb/sdb1")
	r.device(blockdev.Number(other), "sdb/sdb2")
	r.Uses = conf.StorageUsesOf([]byte(`<cluster><fencedevice name="s" agent="fence_scsi" devices="/dev/none, ` + other + `"/></cluster>`))
	r.want(device, "refused", "is unfenced")
	r.Uses = conf.StorageUses{}

	r.redirect = func(node, path string) string {
		if node == "n2" && path == device {
			return other
		}
		return path
	}
	r.want(device, "refused", "does not see")
	r.redirect = func(_, path string) string { return path }
	r.want(device, "accepted", "can change at a reboot")
	isZero := func() bool {
		start := make([]byte, size)
		f, _ := os.Open(image)
		defer f.Close()
		f.Read(start)
		return bytes.Equal(start, make([]byte, size))
	}
	if !isZero() {
		t.Error("the checks have left data on the device")
	}
	r.create(device)
	r.create(device)
	if err := r.Remove(t.Context(), device); err != nil || !isZero() {
		t.Errorf("Remove() = %v, or it leaves data", err)
	}
}

// Whatever CheckPath accepts reaches cluster.conf unchanged.
func TestCheckPathProperties(t *testing.T) {
	pieces, accepted := []string{"/", "a", " ", "\n", "\t", `"`, "<", "&", "\x01", "é", "\xff", "."}, 0
	for seed := range uint64(2000) {
		r, path := rand.New(rand.NewPCG(seed, 0)), "/"
		for range r.IntN(5) {
			path += pieces[r.IntN(len(pieces))]
		}
		if CheckPath(path) != nil {
			continue
		}
		accepted++
		editor, err := conf.Edit("", conf.New("quorumd", conf.Attr{Key: "device", Value: path}).Bytes())
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if got, _ := editor.Root().Attr("device"); got != path {
			t.Errorf("seed %d: %q becomes %q", seed, path, got)
		}
	}
	if accepted < 100 {
		t.Errorf("only %d paths are accepted", accepted)
	}
}
