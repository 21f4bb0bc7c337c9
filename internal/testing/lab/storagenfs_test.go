package lab

import (
	"encoding/binary"
	"flag"
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

var nfsLease = flag.Int("nfs-lease", 45, "the lease of the NFS server in `seconds`; that of Linux is 90")

// nfsServer exports a tmpfs. It then logs each change of the guest's counters with the host's own
// clock, which also times the lease.
const nfsServer = `modprobe nfsd
mkdir /export; mount -t tmpfs tmpfs /export; mount -t tmpfs tmpfs /var/lib/nfs; mkdir /var/lib/nfs/v4recovery; touch /var/lib/nfs/etab
mount -t nfsd nfsd /proc/fs/nfsd
cp /root/vm1.img /export
exportfs -o fsid=0,%s '*:/export'
rpc.mountd -N 3 </dev/null >/dev/null 2>&1
rpc.nfsd -N 3 -G 10 -L %d 4
busybox sh -c 'while sleep 0.5; do
	now=$(od -An -tu4 -j544 -N8 /export/vm1.img); read time _ </proc/uptime
	[ "$now" = "$last" ] || echo $time $now; last=$now
done' </dev/null >/var/log/writes 2>&1 &`

// nfsWrite is a line of that log.
type nfsWrite struct {
	at          float64
	boot, count int
}

func (r *sanRig) nfsWrites() []nfsWrite { return r.nfsWritesOn(r.host1) }

func (r *sanRig) nfsWritesOn(server *Host) (all []nfsWrite) {
	for line := range strings.Lines(r.log(server, "writes")) {
		var w nfsWrite
		if _, err := fmt.Sscan(line, &w.at, &w.boot, &w.count); err == nil && strings.HasSuffix(line, "\n") {
			all = append(all, w)
		}
	}
	return all
}

const nfsVM = `<vm name="vm1" xmlfile="/root/vm1.xml" autostart="0"/>`

func writerImage(t *testing.T) []byte {
	image := make([]byte, 1<<20)
	copy(image, writerCode)
	copy(image[510:], "\x55\xaa")
	_, err := binary.Encode(image[512:], binary.LittleEndian, writerSector{})
	must(t, err)
	return image
}

// smallWriterVM completes the beginning of a <disk> to the definition of vm1.
func smallWriterVM(disk string) string {
	return `<domain type="qemu"><name>vm1</name><memory unit="MiB">16</memory>
<os><type arch="x86_64" machine="pc">hvm</type></os><features><acpi/><tcg><tb-cache unit="MiB">8</tb-cache></tcg></features>
<devices><controller type="usb" model="none"/><memballoon model="none"/>
` + disk + `<target dev="hda" bus="ide"/></disk></devices></domain>`
}

// nfsGuide returns the lines that docs/storage.md adds to /etc/exports and /etc/fstab.
func nfsGuide(t *testing.T) (exports, fstab string) {
	blocks := storageGuideBlocks(t, "NFS", 2)
	return blocks[0], blocks[1]
}

// formOnNFS starts a cluster whose nfsVM has its image on the server host1. Each host runs `prepare` before cmand.
func (r *sanRig) formOnNFS(t *testing.T, config, prepare string) {
	exports, fstab := nfsGuide(t)
	_, exportOptions, _ := strings.Cut(strings.TrimSuffix(exports, ")\n"), "(")
	r.check(t, r.host1.WriteFile("/root/vm1.img", string(writerImage(t)), 0o644))
	for _, h := range r.Hosts {
		r.check(t, h.WriteFile("/etc/cluster/cluster.conf", config, 0o640))
		r.check(t, h.WriteFile("/root/vm1.xml", smallWriterVM(`<disk type="file"><driver name="qemu" type="raw" cache="none"/><source file="/srv/images/vm1.img"/>`), 0o644))
		r.check(t, h.PowerOn(t.Context()))
	}
	for _, h := range r.Hosts {
		r.check(t, h.AwaitSSH(t.Context()))
		if h == r.host1 {
			r.sh(t, h, fmt.Sprintf(nfsServer, exportOptions, *nfsLease))
		}
		r.sh(t, h, fmt.Sprintf(`modprobe nfsv4; mkdir -p /srv/images; mount -t nfs -o %s %s:/ /srv/images
			%s
			/etc/rc.boot libvirtd cmand`, strings.Fields(fstab)[3], r.host1.Address(Public), prepare))
	}
	r.await(t, r.host2, "clustat -s vm:vm1 | grep disabled")
}

// TestStorageNFS migrates a VM that writes to NFSv4, with the options of docs/storage.md, and cuts the power of its node. The server keeps that node's image
// lock until its lease ends, and the VM must then start without a command. host1 is also the server.
func TestStorageNFS(t *testing.T) {
	prereq.Long(t)
	r := newSANRig(t, 2)
	r.formOnNFS(t, r.QEMUClusterConf("<rm>"+nfsVM+"</rm>"), "")
	r.sh(t, r.host2, "clusvcadm -e vm:vm1 -m "+r.host1.ClusterName())
	r.until(t, "the guest writes", func() bool { return len(r.nfsWrites()) > 3 })
	r.sh(t, r.host1, "clusvcadm -M vm:vm1 -m "+r.host2.ClusterName())
	moved := len(r.nfsWrites())
	r.until(t, "the guest writes after the migration", func() bool { return len(r.nfsWrites()) > moved+3 })
	r.sh(t, r.host1, `clustat --json -s vm:vm1 | grep '"no_failover_target": false'`)

	r.check(t, r.host2.PowerOff())
	r.until(t, "the dead node's lock defeats a start", func() bool {
		return strings.Contains(r.log(r.host1, "cmand.log"), "Failed to get")
	})
	var last, first nfsWrite
	r.until(t, "the guest writes again", func() bool {
		for _, first = range r.nfsWrites() {
			if first.boot > 1 {
				return true
			}
			last = first
		}
		return false
	})
	// Every request renews the lease, so it runs from the last write.
	outage, lease := first.at-last.at, float64(*nfsLease)
	t.Logf("the guest wrote again after %.0f s, %.0f s after the end of the lease", outage, outage-lease)
	if first.boot != 2 || first.count <= last.count {
		t.Errorf("the write %+v follows %+v; want a second boot on the same data", first, last)
	}

	r.sh(t, r.host1, "rpc.nfsd 0")
	r.await(t, r.host1, "clustat --json -s vm:vm1 | grep 'file system /srv/images does not respond'")
}
