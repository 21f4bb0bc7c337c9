package resource

import (
	"context"
	"fmt"
	"math"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/proc"
	"fangnetz/internal/testing/prereq"
)

// apart runs the rest of the test in name spaces of its own, where anybody is
// root and no process but the test's can be seen, or ended, after a shell script.
// It reports whether this is where that goes on.
func apart(t *testing.T, setup string) bool {
	t.Helper()
	return separate(t, "-rnmpf", setup)
}

func separate(t *testing.T, spaces, setup string) bool {
	t.Helper()
	prereq.System(t)
	if os.Getenv("APART") == t.Name() {
		if os.Getppid() != 1 {
			t.Fatal("this is no name space of its own")
		}
		return true
	}
	cmd := exec.Command("unshare", spaces, "--mount-proc", "--kill-child", "sh", "-ec", "mount -t sysfs sysfs /sys\n"+setup+"\n"+`"$@"`, "sh",
		os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), "APART="+t.Name())
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS") {
		t.Errorf("%v\n%s", err, out)
	}
	return false
}

// act carries an action of a resource out with our own means.
func act(t *testing.T, action string, depth int, typ string, attrs ...string) error {
	t.Helper()
	c := Call{Resource: typ + ":x", Type: typ, Action: action, Depth: depth, Limit: time.Minute, Attrs: pairs(attrs...)}
	return Program{StateDir: os.Getenv("NOTES")}.Run(context.Background(), c)
}

// shell runs a script that has to work.
func shell(t *testing.T, script string, args ...string) {
	t.Helper()
	if out, err := exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

// wants compares an error with a text that it must have; empty: none.
func wants(t *testing.T, what string, err error, want string) {
	t.Helper()
	if err == nil && want != "" || err != nil && (want == "" || !strings.Contains(err.Error(), want)) {
		t.Errorf("%s: %v; want %q", what, err, want)
	}
}

// An address is served by one host alone, and the neighbours learn which.
func TestAddress(t *testing.T) {
	if !apart(t, `ip link add name here type veth peer name there
		unshare -n sleep 300 & neighbour=$!
		trap 'kill $neighbour' EXIT
		until [ "$(readlink /proc/$neighbour/ns/net)" != "$(readlink /proc/self/ns/net)" ]; do sleep 0.1; done
		ip link set there netns $neighbour
		nsenter -t $neighbour -n sh -ec 'ip link set there up; ip addr add 10.9.0.2/24 dev there
			ip neigh replace 10.9.0.9 lladdr 02:00:00:00:00:99 dev there nud stale'
		ip link set lo up; ip link set here up; ip addr add 10.9.0.1/24 dev here; ip addr add fd00::1/64 dev here nodad
		export NEIGHBOUR=$neighbour`) {
		return
	}
	neighbour := func(args ...string) string {
		out, err := exec.Command("nsenter", append([]string{"-t", os.Getenv("NEIGHBOUR"), "-n", "ip"}, args...)...).CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return string(out)
	}
	mac, err := os.ReadFile("/sys/class/net/here/address")
	if err != nil {
		t.Fatal(err)
	}
	wants(t, "status before", act(t, "status", 0, "ip", "address", "10.9.0.9"), "returned 7 (unspecified): 10.9.0.9 is not configured")
	wants(t, "start", act(t, "start", 0, "ip", "address", "10.9.0.9"), "")
	if got := neighbour("neigh", "show", "10.9.0.9"); !strings.Contains(got, strings.TrimSpace(string(mac))) {
		t.Errorf("the neighbour knows %q; want %s", got, mac)
	}
	wants(t, "start again", act(t, "start", 0, "ip", "address", "10.9.0.9/24"), "")
	wants(t, "deep status", act(t, "status", 10, "ip", "address", "10.9.0.9"), "")
	if out, err := exec.Command("sh", "-c", `for f in /bin/ping /usr/bin/ping; do mount --bind /dev/null $f; done; ! ping -V`).CombinedOutput(); err != nil {
		t.Errorf("ping is still there: %s", out)
	}
	wants(t, "deep status without ping", act(t, "status", 10, "ip", "address", "10.9.0.9"), "")
	if out, err := exec.Command("sh", "-c", `umount /bin/ping; umount /usr/bin/ping; ping -V`).CombinedOutput(); err != nil {
		t.Errorf("ping is still away: %s", out)
	}
	wants(t, "another host's", act(t, "start", 0, "ip", "address", "10.9.0.2"), "IPv4 address collision 10.9.0.2")
	wants(t, "no subnet", act(t, "start", 0, "ip", "address", "10.8.0.1"), "no usable interface is in the subnet of 10.8.0.1")
	wants(t, "another interface", act(t, "start", 0, "ip", "address", "10.9.0.8", "prefer_interface", "lo"), "here matches, but prefer_interface is lo")
	wants(t, "IPv6", act(t, "start", 0, "ip", "address", "fd00::9"), "")
	shell(t, `ip route get fd00::8 | grep "src fd00::1 "`) // the host's connections must survive a relocation
	wants(t, "stop IPv6", act(t, "stop", 0, "ip", "address", "fd00::9/64"), "")

	wants(t, "start beside the host's", act(t, "start", 0, "ip", "address", "10.9.0.7/32"), "")
	for _, action := range []string{"start", "stop"} {
		wants(t, action+" of the host's", act(t, action, 0, "ip", "address", "10.9.0.1/24"), "10.9.0.1 is this host's own address")
	}
	wants(t, "stop beside the host's", act(t, "stop", 0, "ip", "address", "10.9.0.7/32"), "")
	for _, address := range []string{"10.9.0.65/26", "10.9.0.66/26"} {
		wants(t, "start of "+address, act(t, "start", 0, "ip", "address", address), "")
	}
	wants(t, "stop of the first with a prefix", act(t, "stop", 0, "ip", "address", "10.9.0.65/26"), "")
	wants(t, "status of the second", act(t, "status", 0, "ip", "address", "10.9.0.66/26"), "")
	neighbour("link", "set", "there", "down")
	wants(t, "status without link", act(t, "status", 0, "ip", "address", "10.9.0.9"), "No link on here...")
	wants(t, "link not watched", act(t, "status", 0, "ip", "address", "10.9.0.9", "monitor_link", "off"), "")
	wants(t, "start without link", act(t, "start", 0, "ip", "address", "10.9.0.6"), "here has no link")
	wants(t, "start of IPv6 without link", act(t, "start", 0, "ip", "address", "fd00::6", "monitor_link", "0"), "")
	wants(t, "stop", act(t, "stop", 0, "ip", "address", "10.9.0.9"), "")
	wants(t, "status after", act(t, "status", 0, "ip", "address", "10.9.0.9"), "is not configured")
	wants(t, "stop again", act(t, "stop", 0, "ip", "address", "10.9.0.9"), "")
	wants(t, "no address", act(t, "start", 0, "ip", "address", "web"), `"web" is not an IP address`)
}

// A service's address goes with it, also when the kernel has made it the interface's first, as
// the host's was changed.
func TestAddressBesideOneThatWent(t *testing.T) {
	if !apart(t, `ip link add name here type veth peer name there; ip link set here up; ip addr add 10.9.0.1/24 dev here
		echo 1 >/proc/sys/net/ipv4/conf/here/promote_secondaries`) {
		return
	}
	j, err := OpenJournal("")
	if err != nil {
		t.Fatal(err)
	}
	r := NewRunner(Program{}.Run, j)
	g := read(t, Reader{Agents: shippedTypes(t)}, `<service name="s"><ip address="10.9.0.9/24" monitor_link="0"/></service>`).Groups[0]
	wants(t, "start", r.Start(t.Context(), g), "")
	if out, err := exec.Command("ip", "address", "del", "10.9.0.1/24", "dev", "here").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	wants(t, "stop of what was not started", act(t, "stop", 0, "ip", "address", "10.9.0.9/24"), "this host's own address")
	wants(t, "stop", r.Stop(t.Context(), g), "")
	if has, err := holder(netip.MustParseAddr("10.9.0.9")); has != nil || err != nil {
		t.Errorf("after the stop %v has it, %v", has, err)
	}
}

// withoutFiles calls f while this process can open no file.
func withoutFiles(t *testing.T, f func()) {
	t.Helper()
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 3, Max: before.Max}); err != nil {
		t.Fatal(err)
	}
	f()
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
}

// An interface whose addresses cannot be listed may have any: a stop that took it for free
// would leave the address on two nodes.
func TestAddressesThatCannotBeListed(t *testing.T) {
	var all []netip.Prefix
	var err error
	withoutFiles(t, func() { all, err = subnets(&net.Interface{Index: 1, Name: "lo"}) })
	if err == nil {
		t.Errorf("without descriptors lo has %v", all)
	}
}

// A note that cannot be read may name an agent that still runs, and so may one whose process
// cannot be looked at.
func TestEarlierAgentThatCannotBeSeen(t *testing.T) {
	g := Program{StateDir: t.TempDir()}
	if err := g.endEarlier("script:a"); err != nil {
		t.Errorf("without a note: %v", err)
	}
	if err := g.endEarlier("script:" + strings.Repeat("a", 300)); err != nil {
		t.Errorf("without room for a note: %v", err)
	}
	var err error
	var here bool
	withoutFiles(t, func() {
		err = g.endEarlier("script:a")
		here = proc.Running(os.Getpid(), math.MaxInt32)
	})
	if err == nil || !here {
		t.Errorf("without descriptors: %v; this process runs: %v", err, here)
	}
}

// Folders are mounted, checked and unmounted, also from under those who use them.
func TestBindMount(t *testing.T) {
	if !apart(t, `mount --make-rshared /; mount -t tmpfs none /usr/local/sbin; cd /usr/local/sbin
		printf '#!/bin/sh\necho "$*" >/usr/local/sbin/asked' >systemctl; chmod 755 systemctl`) {
		return
	}
	dir := t.TempDir()
	source, point := filepath.Join(dir, "source"), filepath.Join(dir, "a b", "point")
	if err := os.Mkdir(source, 0o755); err != nil {
		t.Fatal(err)
	}
	attrs := []string{"source", source, "mountpoint", point, "force_unmount", "yes", "nfsrestart", "1"}
	wants(t, "status before", act(t, "status", 0, "bind-mount", attrs...), "returned 7")
	wants(t, "start", act(t, "start", 0, "bind-mount", attrs...), "")
	wants(t, "start again", act(t, "start", 0, "bind-mount", attrs...), "")
	wants(t, "status", act(t, "status", 20, "bind-mount", attrs...), "")
	asks := &task{ctx: context.Background(), call: Call{Limit: time.Minute}}
	if _, err := asks.below(dir); err == nil {
		t.Error("a folder is a mount that is none")
	}
	// Two work on the mount, the others on the same disk, but not on the mount; one of each has
	// mounts of its own, as a service with PrivateTmp=.
	on, beside := exec.Command("sleep", "300"), exec.Command("sleep", "300")
	private := []string{"--mount", "--propagation", "slave", "sh", "-c", `cd "$0"; echo; exec sleep 300`}
	onToo, besideToo := exec.Command("unshare", append(private, point)...), exec.Command("unshare", append(private, source)...)
	on.Dir, beside.Dir = point, source
	for _, c := range []*exec.Cmd{on, beside, onToo, besideToo} {
		ready, err := c.StdoutPipe()
		if err == nil {
			err = c.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		if c == onToo || c == besideToo {
			_, _ = ready.Read(make([]byte, 1))
		}
	}
	if out, err := exec.Command("sh", "-ec", `mkdir "$1/s"; mount -t tmpfs tmpfs "$1/s"`, "sh", point).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if got, want := asks.usedBy(point), fmt.Sprintf("the file system mounted on %s/s, sleep (process %d), sleep (process %d)", point, on.Process.Pid, onToo.Process.Pid); got != want {
		t.Errorf("it is used by %q; want %q", got, want)
	}
	wants(t, "stop", act(t, "stop", 0, "bind-mount", attrs...), "")
	if on.Wait() == nil || onToo.Wait() == nil {
		t.Error("it was unmounted from under a process that lives")
	}
	if asked, err := os.ReadFile("/usr/local/sbin/asked"); string(asked) != "try-restart nfs-server.service\n" {
		t.Errorf("systemctl was asked %q, %v", asked, err)
	}
	for _, c := range []*exec.Cmd{beside, besideToo} {
		if _ = c.Process.Signal(syscall.SIGINT); c.Wait() == nil || c.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGINT {
			t.Errorf("a process beside the mount was ended: %v", c.ProcessState)
		}
	}
	wants(t, "status after", act(t, "status", 0, "bind-mount", attrs...), "returned 7")
	wants(t, "stop again", act(t, "stop", 0, "bind-mount", attrs...), "")

	t.Setenv("NOTES", t.TempDir())
	shell(t, `cd "$1"; mkdir old new; ln -s old current`, dir)
	attrs = []string{"source", dir + "/current", "mountpoint", point}
	wants(t, "start by a link", act(t, "start", 0, "bind-mount", attrs...), "")
	shell(t, `cd "$1"; ln -sfn new current; mv old older`, dir)
	wants(t, "status after the link was switched", act(t, "status", 0, "bind-mount", attrs...), "")
	wants(t, "stop after the link was switched", act(t, "stop", 0, "bind-mount", attrs...), "")
	wants(t, "start of what the link leads to now", act(t, "start", 0, "bind-mount", attrs...), "")
	shell(t, `umount "$2"; mount --bind "$1/older" "$2"`, dir, point) // by hand: it gets the same numbers
	wants(t, "stop of an administrator's mount", act(t, "stop", 0, "bind-mount", attrs...), "")
	shell(t, `umount "$1"; ! mountpoint -q "$1"`, point)

	wants(t, "the root", act(t, "start", 0, "bind-mount", "source", source, "mountpoint", "/"), `mountpoint "/" is invalid`)
	wants(t, "no folder", act(t, "start", 0, "bind-mount", "source", dir+"/none", "mountpoint", point), "cannot mount")
}

// withDisks names two disks in the environment, DISK and ANOTHER.
func withDisks(t *testing.T) {
	t.Helper()
	if os.Getenv("DISK") == "" {
		if os.Geteuid() != 0 {
			t.Skip("only root can mount a disk")
		}
		image := filepath.Join(t.TempDir(), "image")
		for _, name := range []string{"DISK", "ANOTHER"} {
			out, err := exec.Command("sh", "-ec", `truncate -s 16M "$1"; mkfs.ext4 -q "$1"; losetup --find --show "$1"`, "sh", image+name).CombinedOutput()
			if err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			made := strings.TrimSpace(string(out))
			t.Cleanup(func() {
				if out, err := exec.Command("losetup", "--detach", made).CombinedOutput(); err != nil {
					t.Errorf("%v\n%s", err, out)
				}
			})
			t.Setenv(name, made)
		}
	}
}

// A disk is checked, mounted in one place, written to and unmounted.
func TestDisk(t *testing.T) {
	withDisks(t)
	if !separate(t, "-nmpf", "") {
		return
	}
	disk, dir := os.Getenv("DISK"), t.TempDir()
	attrs := []string{"device", disk, "mountpoint", dir + "/data", "fstype", "ext4", "force_fsck", "1"}
	wants(t, "start", act(t, "start", 0, "fs", attrs...), "")
	wants(t, "start again", act(t, "start", 0, "fs", attrs...), "")
	wants(t, "status", act(t, "status", 20, "fs", attrs...), "")
	wants(t, "a second mount", act(t, "start", 0, "fs", "device", disk, "mountpoint", dir+"/other"), "already in use! It is mounted on "+dir+"/data")
	wants(t, "another disk", act(t, "start", 0, "fs", "device", "/dev/none", "mountpoint", dir+"/data"), "Cannot mount /dev/none on "+dir+"/data")
	another := []string{"device", os.Getenv("ANOTHER"), "mountpoint", dir + "/data"}
	wants(t, "status of another disk", act(t, "status", 0, "fs", another...), "is not mounted on "+dir+"/data")
	wants(t, "stop of another disk", act(t, "stop", 0, "fs", another...), "")
	wants(t, "status of the one that was there", act(t, "status", 0, "fs", attrs...), "")
	if out, err := exec.Command("mount", "-o", "remount,ro", dir+"/data").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	wants(t, "status of a disk that went read-only", act(t, "status", 20, "fs", attrs...), "cannot write to "+dir+"/data")
	wants(t, "stop", act(t, "stop", 0, "fs", attrs...), "")
	wants(t, "status after", act(t, "status", 0, "fs", attrs...), "is not mounted")
	spaced := []string{"device", disk + " ", "mountpoint", dir + "/data", "fstype", "ext4"}
	for _, action := range []string{"start", "status", "stop"} {
		wants(t, action+" with a space after the device", act(t, action, 0, "fs", spaced...), "")
	}
	wants(t, "status after that stop", act(t, "status", 0, "fs", attrs...), "is not mounted")
	wants(t, "no disk", act(t, "start", 0, "fs", "device", "/dev/none", "mountpoint", dir+"/data", "fstype", "xfs"), "/dev/none")
	if err := act(t, "start", 0, "fs", "device", "/dev/none", "mountpoint", dir+"/data", "fstype", "xfs"); strings.ContainsAny(err.Error(), "\n") || strings.Contains(err.Error(), "dmesg") {
		t.Errorf("the history gets %q", err)
	}
}

// A disk is unmounted also when the link that names it leads to another one by then, and what an
// administrator has mounted in its place, or over it, is not.
func TestDiskByLink(t *testing.T) {
	withDisks(t)
	if !separate(t, "-nmpf", "") {
		return
	}
	t.Setenv("NOTES", t.TempDir())
	dir := t.TempDir()
	link, point := dir+"/link", dir+"/data"
	attrs := []string{"device", link, "mountpoint", point, "fstype", "ext4", "force_unmount", "1"}
	shell(t, `ln -s "$DISK" "$1"`, link)
	wants(t, "start", act(t, "start", 0, "fs", attrs...), "")
	shell(t, `ln -sfn "$ANOTHER" "$1"`, link)
	wants(t, "status", act(t, "status", 0, "fs", attrs...), "")
	shell(t, `mount "$ANOTHER" "$1"`, point)
	wants(t, "status below another disk", act(t, "status", 0, "fs", attrs...), "is not mounted on")
	wants(t, "stop below another disk", act(t, "stop", 0, "fs", attrs...), "below another mount")
	shell(t, `findmnt --source "$ANOTHER"; umount "$1"; findmnt --source "$DISK"`, point)
	wants(t, "stop", act(t, "stop", 0, "fs", attrs...), "")
	shell(t, `! mountpoint -q "$1"`, point)

	wants(t, "start of what the link leads to now", act(t, "start", 0, "fs", attrs...), "")
	shell(t, `umount "$1"; mount -t tmpfs none "$1"`, point)
	wants(t, "stop of an administrator's mount", act(t, "stop", 0, "fs", attrs...), "")
	c := Call{Resource: "fs:y", Type: "fs", Action: "stop", Limit: time.Minute, First: true}
	c.Attrs = []conf.Attr{{Key: "device", Value: link}, {Key: "mountpoint", Value: point}}
	wants(t, "stop after a boot", Program{}.Run(t.Context(), c), "")
	shell(t, `mountpoint -q "$1"; umount "$1"; mount "$ANOTHER" "$1"`, point)
	wants(t, "stop after a boot that has mounted the disk", Program{}.Run(t.Context(), c), "")
	shell(t, `! mountpoint -q "$1"`, point)
}

// A volume that stays mounted after its stop is not taken for another disk.
func TestOtherDiskThanMounted(t *testing.T) {
	withDisks(t)
	if !separate(t, "-nmpf", "") {
		return
	}
	t.Setenv("NOTES", t.TempDir())
	point := t.TempDir()
	for _, typ := range []string{"clusterfs", "fs"} {
		attrs := func(disk string) []string {
			return []string{"device", os.Getenv(disk), "mountpoint", point, "no_unmount", "1"}
		}
		for range 2 {
			wants(t, typ+" start", act(t, "start", 0, typ, attrs("DISK")...), "")
			wants(t, typ+" stop", act(t, "stop", 0, typ, attrs("DISK")...), "")
		}
		wants(t, typ+" start of another disk", act(t, "start", 0, typ, attrs("ANOTHER")...), "already in use")
		shell(t, `umount "$1"`, point)
	}
}

// A volume on which NFS clients have locks is unmounted: those go first.
func TestLocks(t *testing.T) {
	if !apart(t, `mount -t tmpfs none /usr/local/sbin; mount -t tmpfs none /proc/fs; mkdir /proc/fs/nfsd; >/proc/fs/nfsd/unlock_filesystem
		printf '#!/bin/sh\ngrep -qx "$3" /proc/fs/nfsd/unlock_filesystem && exec /bin/umount "$@"' >/usr/local/sbin/umount
		printf '#!/bin/sh\n>/proc/fs/nfsd/restarted' >/usr/local/sbin/systemctl; chmod 755 /usr/local/sbin/*`) {
		return
	}
	dir := t.TempDir()
	wants(t, "start", act(t, "start", 0, "bind-mount", "source", dir, "mountpoint", dir), "")
	wants(t, "stop", act(t, "stop", 0, "bind-mount", "source", dir, "mountpoint", dir, "force_unmount", "1", "nfsrestart", "1"), "")
	if _, err := os.Stat("/proc/fs/nfsd/restarted"); err == nil {
		t.Error("the stop used force before it retried without the locks")
	}
}

// With self_fence the host is reset whenever a stop fails and the volume is still mounted.
func TestSelfFence(t *testing.T) {
	if !apart(t, `mount -t tmpfs none /usr/local/sbin
		printf '#!/bin/sh\nexec sleep 300\n' >/usr/local/sbin/umount; chmod 755 /usr/local/sbin/umount`) {
		return
	}
	for _, c := range []struct {
		name                                         string
		mounted, hangs, hard, first, requested, want bool
	}{
		{"umount hangs", true, false, false, false, false, true},
		{"umount hangs, and the quorum is lost", true, false, true, false, false, false},
		{"umount hangs, and nothing was started here", true, false, false, true, false, false},
		{"umount hangs in a requested stop", true, false, false, false, true, false},
		{"an earlier check hangs", true, true, false, false, false, true},
		{"an earlier start hangs", false, true, false, false, false, false},
	} {
		dir, reset := t.TempDir(), ""
		g := Program{StateDir: t.TempDir(), Reset: func(why string) { reset = why }}
		call := Call{Resource: "bind-mount:x", Type: "bind-mount", Action: "start", Limit: time.Minute}
		for _, a := range []string{"source", "mountpoint"} {
			call.Attrs = append(call.Attrs, conf.Attr{Key: a, Value: dir})
		}
		call.Attrs = append(call.Attrs, conf.Attr{Key: "self_fence", Value: "1"})
		if c.mounted {
			wants(t, c.name+": start", g.Run(t.Context(), call), "")
		}
		if c.hangs { // nor can it be seen whether a process has ended whose note cannot be read
			shell(t, `mkdir "$1"`, g.note(call.Resource))
		}
		call.Action, call.Limit, call.Hard, call.First = "stop", time.Second, c.hard, c.first
		if err := g.Run(cluster.WithOrders(t.Context(), cluster.Orders{Requested: c.requested}), call); err == nil || (reset != "") != c.want {
			t.Errorf("%s: %v; reset: %q", c.name, err, reset)
		}
		shell(t, `! mountpoint -q "$1" || /bin/umount "$1"`, dir)
	}
}

// What the attributes come to (docs/dev/rhcs/services.md, "What the agents do").
func TestVolumes(t *testing.T) {
	for _, c := range []struct {
		typ   string
		attrs []string
		want  volume
		err   string
	}{
		{"fs", []string{"device", "/dev/a", "mountpoint", "/a/", "fstype", "ext4", "options", "ro"}, volume{"/dev/a", "/a", "ext4", "ro"}, ""},
		{"fs", []string{"device", "/dev/a", "mountpoint", "/a", "fstype", "nfs"}, volume{}, `fstype "nfs" is not supported by <fs>`},
		{"fs", []string{"device", "/dev/a", "mountpoint", "a"}, volume{}, `mountpoint "a" is invalid`},
		{"netfs", []string{"host", "h", "export", "/e", "mountpoint", "/a"}, volume{"h:/e", "/a", "nfs", "sync,soft,noac"}, ""},
		{"netfs", []string{"host", "h", "export", "/e", "mountpoint", "/a", "fstype", "cifs"}, volume{"//h/e", "/a", "cifs", "guest"}, ""},
		{"netfs", []string{"host", "fd00::1", "export", "/e", "mountpoint", "/a"}, volume{"[fd00::1]:/e", "/a", "nfs", "sync,soft,noac"}, ""},
		{"bind-mount", []string{"source", "/s", "mountpoint", "/a"}, volume{"/s", "/a", "none", "bind"}, ""},
	} {
		task := &task{call: Call{Type: c.typ}}
		for i := 0; i < len(c.attrs); i += 2 {
			task.call.Attrs = append(task.call.Attrs, conf.Attr{Key: c.attrs[i], Value: c.attrs[i+1]})
		}
		got, err := task.volume()
		wants(t, c.typ, err, c.err)
		if err == nil && got != c.want {
			t.Errorf("%s: %+v; want %+v", c.typ, got, c.want)
		}
	}
}

// Init scripts are run as init ran them.
func TestScript(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string, mode os.FileMode) string {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), mode); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	good := write("good", "#!/bin/sh\n[ $1 = start ] || { echo \"$1 of $OCF_RESKEY_file\"; exit 3; }\n", 0o755)
	wants(t, "start", act(t, "start", 0, "script", "file", good), "")
	wants(t, "status", act(t, "status", 0, "script", "file", good), "returned 3 (not running): status of "+good)
	long := write("long", "#!/bin/sh\nseq 12; echo; exit 7\n", 0o755)
	want := &cluster.ResourceFailure{Resource: "script:x", Operation: "start", Code: 7, Output: "8\n9\n10\n11\n12"}
	if got := cluster.FailureOf(fmt.Errorf("wrapped: %w", act(t, "start", 0, "script", "file", long)), "service:s", "status"); !cmp.Equal(got, want) {
		t.Errorf("what has failed is %+v; want %+v", got, want)
	}
	wants(t, "none", act(t, "start", 0, "script", "file", dir+"/none"), "returned 5 (program not installed)")
	wants(t, "a folder", act(t, "start", 0, "script", "file", dir), "returned 2")
	wants(t, "not executable", act(t, "start", 0, "script", "file", write("text", "x", 0o644)), "returned 4")
	wants(t, "empty", act(t, "start", 0, "script", "file", write("empty", "", 0o755)), "returned 1")
	wants(t, "a type without an agent", act(t, "stop", 0, "drbd"), "no agent for drbd is installed in /usr/share/cluster")
	wants(t, "a service", act(t, "stop", 0, "service"), "")
}

// What lies on a disk that does not answer has its limit too.
func TestHungDisk(t *testing.T) {
	fuse, err := syscall.Open("/dev/fuse", syscall.O_RDWR|syscall.O_CLOEXEC, 0)
	if err != nil {
		t.Skip("there is no FUSE: ", err)
	}
	defer syscall.Close(fuse)
	if !separate(t, "-nmpf", "") {
		return
	}
	dir := t.TempDir()
	if err := syscall.Mount("hung", dir, "fuse", 0, fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0", fuse)); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) }()
	root := t.TempDir()
	shell(t, `mkdir -p "$1/resource.d/heartbeat"; ln -s /bin/true "$1/resource.d/heartbeat/pgsql"`, root)
	for _, c := range []struct{ typ, action, attr string }{
		{"script", "stop", "file"}, {"postgres-8", "status", "config_file"}, {"postgres-8", "stop", "config_file"}, {"bind-mount", "start", "mountpoint"},
	} {
		call := Call{Resource: c.typ + ":x", Type: c.typ, Action: c.action, Attrs: []conf.Attr{{Key: c.attr, Value: dir + "/x"}}, Limit: time.Second}
		wants(t, c.typ+" "+c.action, Program{OCFRoot: root}.Run(t.Context(), call), "timed out after 1 seconds")
	}
}
