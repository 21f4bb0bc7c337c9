package lab

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// emulatedLimit bounds one step on emulated hosts that share a loaded machine.
const emulatedLimit = 10 * time.Minute

// sanRig is a cluster of QEMU hosts with the shared group vg, and GFS2 on /gfs.
type sanRig struct {
	*Lab
	host1, host2 *Host

	onBoot    string // commands that precede the daemons
	partition string // of SharedDisk, for the group; empty for the whole disk
}

func newSANRig(t *testing.T, n int) *sanRig { return newSlowedSANRig(t, n, 3) }

func newSlowedSANRig(t testing.TB, n, slowdown int) *sanRig {
	l, err := NewQEMU(t.Context(), n, "../../..", slowdown)
	if err != nil {
		t.Fatal(err)
	}
	closeAfter(t, l)
	t.Cleanup(func() {
		for _, h := range l.Hosts {
			if t.Failed() && h.On() {
				ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
				out, _ := h.Run(ctx, "sh", "-c", "dmesg >/var/log/dmesg; dlm_tool dump >/var/log/dlm.log; clustat; dlm_tool status; dlm_tool ls; lvmlockctl -i")
				t.Logf("%s:\n%s", h.Name, out.Stdout)
				cancel()
			}
		}
	})
	return &sanRig{Lab: l, host1: l.Hosts[0], host2: l.Hosts[1]}
}

// form boots the hosts and sets up the storage as an administrator would.
func (r *sanRig) form(t *testing.T, config, daemons string) {
	for _, h := range r.Hosts {
		r.check(t, h.WriteFile("/etc/cluster/cluster.conf", config, 0o640))
		r.check(t, h.WriteFile("/etc/rc.local", r.onBoot+"lvmconf --enable-cluster; /etc/rc.boot "+daemons, 0o644))
	}
	r.boot(t, r.Hosts...)
	r.sh(t, r.host1, fmt.Sprintf("%s; lvcreate -n gfs -L 128M vg; mkfs.gfs2 -OK -p lock_dlm -t lab:gfs -j %d -J 8 /dev/vg/gfs", lvmGuideCommand(t, "vgcreate --shared vg_cluster")+r.partition, len(r.Hosts)))
	for _, h := range r.Hosts {
		r.sh(t, h, "echo /dev/vg/gfs /gfs gfs2 noauto,noatime >/etc/fstab; sync; cmand storage start gfs2")
	}
}

// boot powers hosts on and waits for their storage. It reads their logs, because polling with
// commands would take CPU time from the hosts.
func (r *sanRig) boot(t *testing.T, hosts ...*Host) {
	t.Helper()
	ready := func(h *Host) int {
		return strings.Count(r.log(h, "cmand.log"), fmt.Sprintf("storage of %d: ready", h.number))
	}
	before := map[*Host]int{}
	for _, h := range hosts {
		before[h] = ready(h)
		r.check(t, h.PowerOn(t.Context()))
	}
	for _, h := range hosts {
		r.until(t, "the storage of "+h.Name+" is ready", func() bool { return ready(h) > before[h] })
		r.check(t, h.AwaitSSH(t.Context()))
	}
}

func (*sanRig) check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (*sanRig) log(h *Host, name string) string {
	text, _ := os.ReadFile(filepath.Join(h.Logs(), name)) // it may not exist yet
	return string(text)
}

func (*sanRig) until(t testing.TB, what string, holds func() bool) {
	t.Helper()
	eventually(t, emulatedLimit, what, func() string {
		if holds() {
			return ""
		}
		return "still false"
	})
}

// sh runs a script that stops at its first failure. "fails TEXT COMMAND..." expects an error.
func (r *sanRig) sh(t testing.TB, h *Host, script string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), emulatedLimit)
	defer cancel()
	const fails = `fails() { text=$1; shift; if out=$("$@" 2>&1); then return 1; fi; echo "$out" | grep "$text"; }; `
	out, err := h.Run(ctx, "sh", "-exc", fails+script)
	r.check(t, err)
	if err := out.Err(); err != nil {
		t.Fatalf("%s# %v", h.Name, err)
	}
	return out.Stdout
}

func (r *sanRig) await(t testing.TB, h *Host, condition string) {
	t.Helper()
	r.sh(t, h, "set +x; until "+condition+"; do sleep 1; done")
}

// startWriter has a host append synchronously to a GFS2 file until it dies. Each completed
// write is acknowledged outside the host. The returned function verifies them on another host.
func (r *sanRig) startWriter(t *testing.T, h *Host, file string) (verify func(reader *Host)) {
	t.Helper()
	r.sh(t, h, fmt.Sprintf(`(n=0; while n=$((n+1)); echo $n >>/gfs/%s && sync /gfs/%[1]s /gfs; do echo $n >>/var/log/%[1]s; sleep 0.1; done) >/dev/null 2>&1 &`, file))
	r.until(t, h.Name+" writes to GFS2", func() bool { return strings.Count(r.log(h, file), "\n") >= 5 })
	return func(reader *Host) {
		t.Helper()
		stored := r.sh(t, reader, "cat /gfs/"+file)
		if acknowledged := r.log(h, file); !strings.HasPrefix(stored, acknowledged) {
			t.Errorf("%s had synced %q, but %s reads %q", h.Name, acknowledged, reader.Name, stored)
		}
	}
}

// fsck unmounts GFS2 everywhere and checks it.
func (r *sanRig) fsck(t *testing.T) {
	t.Helper()
	for _, h := range r.Hosts {
		if h.On() {
			r.sh(t, h, "cmand storage stop gfs2")
		}
	}
	r.sh(t, r.host1, "fsck.gfs2 -n /dev/vg/gfs")
}

// TestSharedStorage cuts the power of a node that writes to GFS2 and runs a service on a
// logical volume. Its locks must be held while fencing fails, and released once it succeeds.
func TestSharedStorage(t *testing.T) {
	r := newSANRig(t, 2)
	r.form(t, r.QEMUClusterConf(`<rm><service name="db" autostart="0"><lvm name="db" vg_name="vg" lv_name="db"/></service></rm>`), "cmand")
	r.sh(t, r.host2, "lvcreate -an -Zn -n db -L 8M vg; clusvcadm -e db; test -b /dev/vg/db")
	r.sh(t, r.host1, "fails 'locked by other host' lvchange -asy vg/db")
	verify := r.startWriter(t, r.host2, "journal")

	r.host2.SetSwitch(Switch{Mute: true})
	r.check(t, r.host2.PowerOff())
	r.sh(t, r.host1, `(cat /gfs/journal; echo GFS2 >>/var/log/granted) >/dev/null 2>&1 &
		(lvchange -aey vg/db; echo LVM >>/var/log/granted) >/dev/null 2>&1 &`)
	r.until(t, "fencing has failed twice after DLM's request", func() bool {
		_, since, _ := strings.Cut(r.log(r.host1, "cmand.log"), "DLM on 1 requests the fencing of 2")
		return strings.Count(since, "result: error from agent") >= 2
	})
	r.sh(t, r.host1, "dlm_tool ls | grep 'wait fencing'")
	if granted := r.log(r.host1, "granted"); granted != "" {
		t.Fatalf("locks of host2 were released before it was fenced: %s", granted)
	}

	r.host2.SetSwitch(Switch{})
	r.until(t, "both locks are granted", func() bool { return strings.Count(r.log(r.host1, "granted"), "\n") == 2 })
	verify(r.host1)
	r.await(t, r.host1, "clustat -s db | grep 'host1.*started'")
	r.sh(t, r.host1, "clusvcadm -d db; test ! -e /dev/vg/db")
	r.fsck(t)
}
