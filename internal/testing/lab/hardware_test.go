package lab

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestRecoveredHardware changes running guests without --config, and cuts the power of their host.
func TestRecoveredHardware(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 2, programs(t)...))
	dir := sharePath("pair")
	shell(t, p.host1, "cd "+dir+" && truncate -s 1M a.iso b.iso data.img")
	drive := func(source string) string {
		return "<disk type='file' device='cdrom'>" + source + "<target dev='hdc' bus='ide'/></disk>"
	}
	loaded := drive("<source file='" + dir + "/a.iso'/>")
	for name, devices := range map[string]string{"ejected": loaded, "edited": loaded, "inserted": drive(""), "private": drive(""), "kiosk": "",
		"file": loaded + "<interface type='user'><model type='virtio'/><rom enabled='no'/></interface>"} {
		p.add(t, writer{name: name, devices: devices})
	}
	shell(t, p.host1, `set -e
virsh dumpxml kiosk | sed "s,</disk>,<transient/>&," | virsh define /dev/stdin
virsh dumpxml file | sed '/<mac /d; /<uuid>/d' >`+dir+`/file.xml; virsh undefine file`)
	p.configure(t)
	for _, h := range p.Hosts {
		run(t, h, "sed", "-i", `s,name="file",& path="`+dir+`",`, confFile)
	}
	p.bringUp(t, p.Hosts...)
	p.awaitWhole(t)
	p.place(t, p.host1, p.guests...)
	shell(t, p.host1, "set -e; cd "+dir+`; cp a.iso /var/tmp/c.iso
for vm in ejected edited file; do virsh change-media $vm hdc --eject; clusvcadm --sync vm:$vm; done
virsh change-media edited hdc $PWD/b.iso --update --config
virsh change-media inserted hdc $PWD/b.iso --insert
virsh change-media private hdc /var/tmp/c.iso --insert
for vm in edited inserted private; do clusvcadm --sync vm:$vm; done`)
	mac := run(t, p.host1, "sh", "-c", "virsh dumpxml file | grep '<mac '")
	wantMedium := func(vm, want string) {
		t.Helper()
		got := run(t, p.host2, "sh", "-c", "virsh domblklist "+vm+" | awk '/hdc/ { print $2 }'")
		if strings.TrimSpace(got) != want {
			t.Errorf("the drive of %s has %s; want %s", vm, got, want)
		}
	}

	must(t, p.host1.PowerOff())
	cut := time.Now()
	for _, w := range p.guests {
		w.awaitWrite(t, witnessDeadline, cut, p.host2)
	}
	for round := range 2 {
		for vm, medium := range map[string]string{"ejected": "-", "file": "-", "private": "-", "edited": dir + "/b.iso", "inserted": dir + "/b.iso"} {
			if round > 0 {
				shell(t, p.host2, "clusvcadm -R vm:"+vm)
			}
			wantMedium(vm, medium)
		}
	}
	shell(t, p.host2, "clusvcadm -d vm:file && clusvcadm -e vm:file")
	wantMedium("file", dir+"/a.iso")
	wantOutput(t, p.host2, "virsh dumpxml file", strings.TrimSpace(mac))
}

// TestDefaultErrorPolicy takes the storage from guests whose definitions name no policy.
func TestDefaultErrorPolicy(t *testing.T) {
	prereq.Long(t)
	const unnamed = "discard='ignore'"
	p := witnessPairIn(t, rack(t, 2, programs(t)...))
	dir, disks := sharePath("pair"), newShare(t, "disks")
	for _, h := range p.Hosts {
		disks.mount(t, h)
	}
	for _, name := range []string{"started", "adopted", "file", "saved", "uefi", "explicit"} {
		w := writer{name: name, share: disks, driver: unnamed, qcow2: name == "adopted"}
		if name == "explicit" {
			w.driver = "error_policy='report'"
		}
		w.define(t, p.host1)
		p.guests = append(p.guests, w)
	}
	shell(t, p.host1, `set -e
virsh dumpxml file >`+dir+`/file.xml; virsh undefine file; mkdir `+dir+`/states
virsh dumpxml uefi | sed "s,<os>,<os firmware='efi'><firmware><feature enabled='no' name='secure-boot'/></firmware>,; s,16384,131072," | virsh define /dev/stdin
for vm in adopted uefi saved; do virsh start $vm; done
virsh snapshot-create-as adopted first`)
	p.configure(t)
	for _, h := range p.Hosts {
		run(t, h, "sed", "-i", fmt.Sprintf(`s,name="file",& xmlfile="%s/file.xml",; s,name="saved" autostart="0"><action name="stop" timeout="2"/>,name="saved" snapshot="%[1]s/states">,`, dir), confFile)
	}
	p.bringUp(t, p.Hosts...)
	p.awaitWhole(t)
	target := " -m " + p.host2.ClusterName()
	shell(t, p.host1, `set -e
for vm in started file explicit; do clusvcadm -e vm:$vm`+target+`; done
for vm in adopted uefi; do clusvcadm -M vm:$vm`+target+`; done
clusvcadm -r vm:saved`+target)
	for _, vm := range []string{"started", "adopted", "uefi"} {
		wantOutput(t, p.host2, "virsh dumpxml --inactive "+vm, "error_policy='stop'")
	}
	wantOutput(t, p.host2, "virsh dumpxml uefi; virsh snapshot-list adopted", "error_policy='stop'", "pflash", "first")
	wantOutput(t, p.host2, "clusvcadm -R vm:uefi && virsh dumpxml uefi", "pflash")
	wantOutput(t, p.host2, "virsh dumpxml explicit", "error_policy='report'")

	paused := p.guests[:4]
	p.awaitGuests(t, p.host2, paused...)
	disks.set(t, storageFailing, p.host2)
	for _, w := range paused {
		awaitMatch(t, p.host2, "I/O error", "virsh", "domstate", "--reason", w.name)
	}
	wantOutput(t, p.host2, "virsh domstate explicit", "running")
	repaired := disks.set(t, storageOK, p.host2)
	for _, w := range paused {
		w.continues(t, repaired, p.host2)
		w.checkHistory(t)
	}
}
