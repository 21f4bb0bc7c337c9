package lab

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// partitionLUN gives the shared disk a small first partition for the witness, and a second one for the volume group.
func (r *sanRig) partitionLUN(t *testing.T) (witness string) {
	const sectorsPerMiB, linux = 2048, 0x83
	mbr := make([]byte, 512)
	for i, p := range []struct{ start, size uint32 }{{1, 1}, {2, sharedDiskSize>>20 - 2}} {
		entry := mbr[446+16*i:]
		entry[4] = linux
		binary.LittleEndian.PutUint32(entry[8:], p.start*sectorsPerMiB)
		binary.LittleEndian.PutUint32(entry[12:], p.size*sectorsPerMiB)
	}
	mbr[510], mbr[511] = 0x55, 0xaa
	lun, err := os.OpenFile(filepath.Join(rackDir, "storage/shared"), os.O_WRONLY, 0)
	r.check(t, err)
	defer lun.Close()
	_, err = lun.Write(mbr)
	r.check(t, err)
	r.partition = "2"
	return SharedDisk + "1"
}

// withWitness creates a witness, and gives it and the watchdog to a cluster.conf of two nodes.
func (r *sanRig) withWitness(t *testing.T, twoNode string) string {
	witness := r.partitionLUN(t)
	config := strings.NewReplacer(
		`<cman two_node="1" expected_votes="1"/>`, fmt.Sprintf(`<quorumd device=%q witness="1"/>`, witness),
		"</fence>", `<method name="watchdog"><device name="watchdog"/></method></fence>`,
		"</fencedevices>", `<fencedevice name="watchdog" agent="fence_watchdog"/></fencedevices>`,
	).Replace(twoNode)
	r.check(t, r.host1.PowerOn(t.Context()))
	r.check(t, r.host1.AwaitSSH(t.Context()))
	r.sh(t, r.host1, "echo y | mkqdisk -c "+witness+" -l lab; sync")
	r.check(t, r.host1.PowerOff())
	return config
}

// TestStoragePulledCord runs a pair with shared LVM, GFS2, a witness and softdog, whose BMCs do not answer.
func TestStoragePulledCord(t *testing.T) {
	prereq.Long(t)
	r := newSANRig(t, 2)
	config := r.withWitness(t, r.QEMUClusterConf(`<rm><vm name="vm1" path="/gfs" autostart="0"><action name="stop" timeout="1"/></vm></rm>`))
	for _, h := range r.Hosts {
		r.check(t, h.WriteFile("/etc/libvirt/qemu.conf", "namespaces = []\ncgroup_controllers = []\nuser = \"root\"\n", 0o600))
		h.SetSwitch(Switch{Mute: true})
	}
	r.onBoot = "modprobe softdog; "
	r.form(t, config, "libvirtd cmand")

	r.step(t, "the guest of a host without power continues on its volume", func(t *testing.T) {
		r.sh(t, r.host2, "lvcreate -n vm1 -L 8M vg; lvcreate -n common -L 8M vg; truncate -s 1M /gfs/vm1.img; echo '"+volumeVM+"' >/gfs/vm1.xml")
		r.installVolumeWriter(t, r.host2, "/dev/vg/vm1")
		r.sh(t, r.host2, "clusvcadm -e vm:vm1 -m "+r.host2.ClusterName())
		verify := r.startWriter(t, r.host2, "journal")
		outage := r.failOverVolumeWriter(t, r.host2, r.watchVolumeWriter(t, r.host2, "vg-vm1"))
		t.Logf("the guest wrote again after %.0f s on the hosts' clocks", outage.Seconds())
		verify(r.host1)
		r.sh(t, r.host1, "clustat --history | grep fence_watchdog")
	})
	r.step(t, "a host without guests resets before its locks are released", func(t *testing.T) {
		r.boot(t, r.host2)
		r.sh(t, r.host2, "lvcreate -n held -L 8M vg; (while sleep 0.2; do echo >>/var/log/alive; done) >/dev/null 2>&1 &")
		verify := r.startWriter(t, r.host2, "split")
		boots := func() int { return strings.Count(r.log(r.host2, "cmand.log"), "Resource Group Manager Starting") }
		before := boots()
		r.check(t, r.host2.Cut(t.Context(), Cluster))
		r.sh(t, r.host1, "(until lvchange -aey vg/held; do sleep 1; done; echo LVM >/var/log/granted) >/dev/null 2>&1 &")
		r.until(t, "host1 has the lock", func() bool { return r.log(r.host1, "granted") != "" })
		alive := len(r.log(r.host2, "alive"))
		r.until(t, "host2 has booted again", func() bool { return boots() > before })
		if now := len(r.log(r.host2, "alive")); alive == 0 || now != alive {
			t.Errorf("host2 gave %d signs of life before host1 got its lock, and %d afterwards; want none afterwards", alive, now-alive)
		}
		verify(r.host1)
		r.sh(t, r.host1, "clustat -s vm:vm1 | grep 'host1.*started'; clusvcadm -d vm:vm1")
		r.check(t, r.host2.PowerOff())
	})
	r.fsck(t)
}
