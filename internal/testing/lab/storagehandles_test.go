package lab

import (
	"fmt"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// exportVolume exports an ext4 below the root of nfsServer. Its file handles contain the fsid.
const exportVolume = "mount -o loop /export/volume /export/vm; exportfs -o fsid=%d,rw,sync,no_root_squash,no_subtree_check '*:/export/vm'\n"

// TestStorageNFSHandles is I36 on the kernel's NFS server and client. host1 is also the server.
func TestStorageNFSHandles(t *testing.T) {
	prereq.Long(t)
	r := newSANRig(t, 2)
	remount := "umount -l /srv/images; mount -t nfs -o vers=4.2,hard,nosharecache " + r.host1.Address(Public) + ":/vm /srv/images"
	r.formOnNFS(t, r.QEMUClusterConf(`<rm fault_timeout="30">`+nfsVM+"</rm>"), `if [ -d /export ]; then
		modprobe -a loop ext4 crc32c_generic; mkdir /export/vm; mkfs.ext4 -q /export/volume 16M
		`+fmt.Sprintf(exportVolume, 1)+`mv /export/vm1.img /export/vm; ln -s vm/vm1.img /export; fi; `+remount)
	owner, other := r.host2, r.host1
	awaitWrites := func(t *testing.T, boot int) {
		before := len(r.nfsWrites())
		r.until(t, "the guest writes", func() bool { return len(r.nfsWrites()) > before+3 })
		var last nfsWrite
		for _, w := range r.nfsWrites() {
			if w.count < last.count {
				t.Fatalf("the write %+v follows %+v", w, last)
			}
			last = w
		}
		if last.boot != boot {
			t.Fatalf("the guest is in boot %d; want %d", last.boot, boot)
		}
	}
	migratesQuietly := func(t *testing.T) {
		awaitWrites(t, 1)
		r.await(t, owner, "clusvcadm --dry-run -M vm:vm1 -m "+other.ClusterName())
		r.sh(t, owner, "clusvcadm -M vm:vm1 -m "+other.ClusterName()+"; ! grep -E 'was replaced|is stale' /var/log/cmand.log")
		owner, other = other, owner
		awaitWrites(t, 1)
	}
	rebootServer := func(t *testing.T, fsid int) {
		r.sh(t, r.host1, "rpc.nfsd 0; exportfs -u '*:/export/vm'; exportfs -f; until umount /export/vm; do sleep 1; done\n"+
			fmt.Sprintf(exportVolume, fsid)+"rpc.nfsd -N 3 -G 10 -L 45 4")
	}
	step := func(name string, do func(*testing.T)) {
		if !t.Run(name, do) {
			t.FailNow()
		}
	}
	r.sh(t, owner, "clusvcadm -e vm:vm1 -m "+owner.ClusterName())
	step("a reboot of the server", func(t *testing.T) {
		awaitWrites(t, 1)
		rebootServer(t, 1)
		migratesQuietly(t)
	})
	step("a remount", func(t *testing.T) {
		r.sh(t, owner, remount)
		migratesQuietly(t)
	})
	step("stale handles", func(t *testing.T) {
		rebootServer(t, 2)
		r.await(t, owner, "virsh domstate vm1 | grep paused")
		r.sh(t, owner, remount)
		r.sh(t, other, remount)
		r.await(t, other, "clustat --check | grep 'handle of that file is stale'")
		awaitWrites(t, 2)
		r.await(t, owner, "clustat -s vm:vm1 | grep started.*")
	})
	step("an image replaced on the server", func(t *testing.T) {
		r.sh(t, owner, "virsh domstate vm1 | grep running; stat /srv/images/vm1.img") // the client now has the name in its cache
		r.sh(t, r.host1, "cd /export/vm; cp -p vm1.img new; mv new vm1.img")
		r.sh(t, owner, "fails 'original owner' clusvcadm -M vm:vm1 -m "+other.ClusterName())
		r.await(t, other, "clustat --check | grep 'vm1.img was replaced'")
	})
}
