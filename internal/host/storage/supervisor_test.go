package storage_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/core/local"
	"fangnetz/internal/host/storage"
	"fangnetz/internal/model/cluster"
)

func TestStartAndStopOrder(t *testing.T) {
	run(t, "", func(f fixture) {
		h := f.hosts[1]
		f.World.Break(3, true)
		f.Start(1)
		f.settle()
		f.expectState(1, cluster.StorageStarting, "waiting for quorum")
		f.Start(2)
		f.settle()
		f.expectState(1, cluster.StorageStarting, "node3 to join or be fenced")
		h.expect()
		f.Start(3)
		f.settle()
		h.expect("modprobe dlm", "start dlm_controld", "start lvmlockd", "vgchange --lock-start", "lvchange -asy vg/gfs", "mount --target /mnt/gfs")
		f.expectVM(1)

		h.write("/proc/self/mountinfo", "") // unmounted for fsck
		f.Kill(1)
		f.Start(1)
		f.settle()
		f.expectState(1, cluster.StorageReady, "")
		h.expect()

		h.write("/proc/self/mountinfo", mounted)
		h.setFault("umount", "target is busy")
		f.Node(1).Leave()
		f.Pass(3 * time.Minute)
		f.expectVM(2)
		f.expectState(1, cluster.StorageFailed, "cannot leave the cluster: target is busy")
		h.setFault("umount", "")
		f.expectExit(1, local.ErrLeft)
		h.expect("umount /mnt/gfs", "vgchange -an vg", "lvmlockctl --stop-lockspaces --wait 1", "stop lvmlockd", "stop dlm_controld")
	})
}

func (f fixture) expectExit(id cluster.NodeID, want error) {
	f.t.Helper()
	select {
	case <-f.Node(id).Ended():
		if err := f.Node(id).Err; !errors.Is(err, want) {
			f.t.Errorf("node %d exited with %v, want %v", id, err, want)
		}
	case <-time.After(5 * time.Minute):
		f.t.Errorf("node %d did not exit", id)
	}
}

func TestHungStorageDoesNotPreventShutdown(t *testing.T) {
	run(t, "", func(f fixture) {
		f.up()
		f.hosts[2].setFault("umount", "hang")
		f.hosts[3].setFault("umount", "hang")
		f.Node(2).Shutdown()
		f.Node(3).Leave()
		f.settle()
		f.Node(3).LimitStorageStop()
		f.expectExit(2, local.ErrOverdue)
		f.expectExit(3, local.ErrOverdue)
	})
}

func TestServicesWaitForStorage(t *testing.T) {
	run(t, "", func(f fixture) {
		f.hosts[1].setFault("dlm_controld", "missing")
		f.hosts[2].setFault("vgchange", "no disk")
		f.hosts[3].setFault("mount", "no journal")
		f.up()
		f.expectState(1, cluster.StorageFailed, "package dlm-controld")
		f.expectState(3, cluster.StorageFailed, "no journal")
		f.expectVM()
		f.hosts[3].setFault("mount", "")
		f.settle()
		f.expectVM(3)
	})
}

func TestForeignGroupDelaysNoOtherService(t *testing.T) {
	run(t, "", func(f fixture) {
		f.hosts[1].setFault("vgchange", "VG other start failed: invalid parameters for dlm")
		f.up()
		f.expectState(1, cluster.StorageReady, "")
		f.expectVM(1)
	})
}

// Release 0.2.0 ignored <dlm>, so such clusters lack the packages.
func TestEnablingOnARunningCluster(t *testing.T) {
	run(t, `<dlm enable_fencing="0"/>`, func(f fixture) {
		for _, h := range f.hosts {
			h.write("/etc/fstab", "")
			h.write(storage.LVMConf, "")
			h.setFault("dlm_controld", "missing")
		}
		f.up()
		f.expectState(1, cluster.StorageUnavailable, "dlm-controld")
		f.expectVM(1)
		h := f.hosts[1]
		f.control("clvmd", "start", "lvmconf --enable-cluster")
		h.write(storage.LVMConf, "global/use_lvmlockd=1")
		f.control("clvmd", "start", "dlm-controld")
		h.setFault("dlm_controld", "")
		f.control("clvmd", "start", "")
		h.write("/etc/fstab", fstab)
		h.setFault("mount", "wrong fs type")
		f.control("gfs2", "start", "wrong fs type")
		f.expectState(1, cluster.StorageReady, "")
		f.expectVM(1)
	})
}

func TestManualStop(t *testing.T) {
	run(t, "", func(f fixture) {
		f.up()
		h := f.hosts[1]
		h.setFault("lvs", "open")
		f.control("clvmd", "stop", "vg/gfs is in use")
		h.expect()
		h.setFault("lvs", "")
		f.control("gfs2", "stop", "")
		f.control("clvmd", "stop", "")
		f.expectState(1, cluster.StorageStopped, "clvmd is stopped")
		f.Kill(2) // a node that joins must not attract the running VM
		f.Start(2)
		f.control("clvmd", "start", "")
		f.expectState(1, cluster.StorageStopped, "gfs2 is stopped")
		f.control("gfs2", "start", "")
		f.expectState(1, cluster.StorageReady, "")
		f.expectVM(1)
	})
}

// DRBD clusters run the init scripts from a service, because the disks appear only then.
func TestStorageStartedByAService(t *testing.T) {
	run(t, `<rm><resources><script name="s" file="/etc/init.d/clvmd"/></resources><vm name="a"/></rm>`, func(f fixture) {
		h := f.hosts[1]
		f.Start(1, 2, 3)
		f.settle()
		h.expect("modprobe dlm", "start dlm_controld")
		f.control("gfs2", "stop", "") // the initial stop of the service
		f.control("clvmd", "stop", "")
		f.expectState(1, cluster.StorageReady, "")
		f.control("clvmd", "start", "")
		f.control("gfs2", "start", "")
		h.expect("stop lvmlockd", "start lvmlockd", "vgchange --lock-start", "lvchange -asy vg/gfs", "mount --target /mnt/gfs")
		f.control("gfs2", "stop", "")
		f.control("clvmd", "stop", "")
		f.expectState(1, cluster.StorageReady, "")
		f.Node(1).Leave()
		f.expectExit(1, local.ErrLeft)
	})
}

func TestSupervision(t *testing.T) {
	run(t, "", func(f fixture) {
		f.up()
		h := f.hosts[2]
		f.hosts[1].write("/sys/kernel/dlm/lvm_new", "") // vgcreate --shared
		f.settle()
		h.expect("vgchange --lock-start -- new")
		h.leaveLockspace("lvm_new") // vgchange --lock-stop
		f.Pass(time.Minute)
		h.expect()
		h.Stop(t.Context(), "lvmlockd")
		f.settle()
		h.expect("stop lvmlockd", "start lvmlockd", "vgchange --lock-start")
		h.Stop(t.Context(), "dlm_controld")
		f.settle()
		h.expect("stop dlm_controld")
		f.expectState(2, cluster.StorageFailed, "reboot")
	})
}

func TestConfigurationFiles(t *testing.T) {
	const elements = `<dlm protocol="sctp" plock_ownership="1"><lockspace name="x" nodir="1"><master name="node2" weight="3"/></lockspace></dlm>` +
		`<gfs_controld plock_rate_limit="9" plock_ownership="0"/>`
	run(t, elements, func(f fixture) {
		const file, own = "/etc/dlm/dlm.conf", "log_debug=1\nfence_all /etc/dlm/fence_cmand\n"
		f.hosts[2].write(file, own)
		f.hosts[2].write("/etc/lvm/lvmlocal.conf", "local { host_id = 2 }")
		f.hosts[3].write(file, own+"enable_fencing=0\n")
		f.up()
		want := "\nprotocol=sctp\nplock_rate_limit=9\nplock_ownership=1\nfence_all /etc/dlm/fence_cmand\n\nlockspace x nodir=1\nmaster x node=2 weight=3\n"
		if got := f.hosts[1].read(file); !strings.HasSuffix(got, want) {
			t.Errorf("generated dlm.conf:\n%s", got)
		}
		if got := f.hosts[1].read("/etc/dlm/fence_cmand"); !strings.Contains(got, `exec '/it'\''s/cmand' 'fence'`) {
			t.Errorf("fence program:\n%s", got)
		}
		if f.hosts[2].read(file) != own || f.hosts[2].PID("lvmlockd") != 0 {
			t.Error("cmand replaced the administrator's dlm.conf, or started lvmlockd despite sanlock")
		}
		f.expectState(2, cluster.StorageReady, "")
		f.expectState(3, cluster.StorageFailed, "dlm.conf:3: enable_fencing 0")
	})
}
