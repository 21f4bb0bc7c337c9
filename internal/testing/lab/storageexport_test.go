package lab

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"fangnetz/internal/admin/setup"
	"fangnetz/internal/testing/prereq"
)

// TestStorageExport runs the NFS service of the manual on HA-LVM, with the file of ccs --setup. The third host is a
// client that keeps one file open over NFSv3, and one over NFSv4.
func TestStorageExport(t *testing.T) {
	prereq.Long(t)
	r := newSlowedSANRig(t, 3, 2)
	client, versions := r.Hosts[2], []string{"3", "4"}
	r.formExportPair(t)
	for _, v := range versions {
		r.sh(t, client, fmt.Sprintf(`modprobe nfsv%[1]s; mkdir /v%[1]s; mount -t nfs -o vers=%[1]s,sync,timeo=50,nolock 192.168.10.53:%[2]s /v%[1]s
			busybox sh -c 'while n=$((n+1)); echo $n >&3; do echo $n; sleep 0.5; done' 3>/v%[1]s/%[1]s >/var/log/v%[1]s 2>/var/log/v%[1]s.errors </dev/null &`, v, map[string]string{"3": "/srv/nfs", "4": "/nfs"}[v]))
	}
	keepsWriting := func(server *Host) {
		t.Helper()
		for _, v := range versions {
			before := len(r.log(client, "v"+v))
			r.until(t, "the client writes over NFSv"+v, func() bool { return len(r.log(client, "v"+v)) > before+20 })
			acknowledged := r.log(client, "v"+v)
			if stored := r.sh(t, server, "cat /srv/nfs/"+v); !strings.HasPrefix(stored, acknowledged) {
				t.Fatalf("NFSv%s has acknowledged %q, but %s has %q", v, acknowledged, server.Name, stored)
			}
		}
	}
	keepsWriting(r.host1)
	for _, h := range []*Host{r.host2, r.host1} {
		r.sh(t, h, "clustat --check; clusvcadm -r nfs")
		keepsWriting(h)
	}
	r.check(t, r.host1.PowerOff())
	r.await(t, r.host2, "clustat -s nfs | grep 'host2.*started'")
	keepsWriting(r.host2)
	// The stop needs nothing from a lost disk.
	r.sh(t, r.host2, `echo offline >/sys/block/sda/device/state; clusvcadm -d nfs >/dev/null 2>&1 &
		while dmsetup info vg-nfs; do sleep 2; done`)
}

func (r *sanRig) formExportPair(t *testing.T) {
	guide, err := os.ReadFile("../../../docs/services.md")
	r.check(t, err)
	service := regexp.MustCompile(`(?s)<service name="nfs".*?</service>`).Find(guide)
	config := strings.Replace(string(setup.Recommended("lab", setupNodes(r.Hosts[:2]), SharedDisk+"1")), "/>\n</cluster>", ">"+string(service)+"</rm></cluster>", 1)
	for _, h := range r.Hosts {
		r.check(t, h.WriteFile("/etc/cluster/cluster.conf", config, 0o640))
		r.check(t, h.PowerOn(t.Context()))
	}
	for _, h := range r.Hosts {
		r.check(t, h.AwaitSSH(t.Context()))
	}
	for _, h := range r.Hosts[:2] {
		r.sh(t, h, exportHost)
	}
	r.sh(t, r.host1, `printf 'n\np\n1\n\n+8M\nn\np\n2\n\n\nw\n' | busybox fdisk /dev/sda; echo y | mkqdisk -l lab -c /dev/sda1
		vgcreate vg /dev/sda2; lvcreate -n nfs -L 64M vg; mkfs.ext4 -q /dev/vg/nfs; vgchange -an vg`)
	for _, h := range r.Hosts[:2] {
		r.sh(t, h, "blockdev --rereadpt /dev/sda; /etc/rc.boot cmand")
	}
	r.await(t, r.host1, `clustat --json | grep '"voting": true' && clustat -s nfs | grep disabled`)
	r.sh(t, r.host1, "clusvcadm -e nfs")
}

// exportHost starts the kernel's NFS server as nfs-server.service does. The tmpfs is the root of NFSv4, which 9p cannot be.
const exportHost = `modprobe -a softdog crc32c_generic ext4 nfsd
echo 'global { system_id_source = "uname" }' >>/etc/lvm/lvmlocal.conf
mount -t tmpfs tmpfs /srv; mount -t tmpfs tmpfs /var/lib/nfs; mkdir /var/lib/nfs/v4recovery /run/rpcbind; touch /var/lib/nfs/etab /var/lib/nfs/rmtab
mount -t nfsd nfsd /proc/fs/nfsd; exportfs -o fsid=0 '*:/srv'
{ rpcbind; rpc.mountd; } </dev/null >/dev/null 2>&1; rpc.nfsd 4`
