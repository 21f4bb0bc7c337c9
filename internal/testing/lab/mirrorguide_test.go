package lab

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// mirrorGuideParts returns docs/mirror.md in four parts: the set-up, the failover, the repairs and the restore.
func mirrorGuideParts(t *testing.T) []string {
	parts := regexp.MustCompile(`\n## (5\. Prove the failover|Grow a disk|Restore a backup)\n`).Split(manualPage(t, "mirror.md"), -1)
	if len(parts) != 4 {
		t.Fatalf("docs/mirror.md has %d of the 3 headings that divide it", len(parts)-1)
	}
	return parts
}

// followMirrorGuide follows the set-up, after which web and db run on host1.
func followMirrorGuide(t *testing.T) *mirrorRig {
	r := newCabledMirrorRig(t)
	r.both(t, "modprobe nfsv4")
	r.follow(t, mirrorGuideParts(t)[0], map[string]func(){
		"both# lvcreate -n web": func() { r.sh(t, r.host1, restToken); r.sh(t, r.Hosts[2], "sync") },
		"host1# drbdadm primary web": func() {
			r.sh(t, r.host1, "qemu-img convert -O qcow2 /srv/guest.img web.qcow2; echo '"+counterXML("web", "/dev/drbd0", false)+"' >web.xml")
		},
		"host1# ccs --addvm db": func() { r.startOnLocalDisk(t) },
	})
	return r
}

func TestMirrorGuideFailover(t *testing.T) {
	prereq.Long(t)
	r := followMirrorGuide(t)
	r.follow(t, mirrorGuideParts(t)[1], map[string]func(){
		"host1# drbdadm dstate web": func() { r.pullCord(t) },
		"host2# clustat --check":    func() { r.host2.SetSwitch(Switch{}); r.switchOn(t, r.host2) },
	})
	r.splitInMaintenance(t)
	r.bootWithoutWitness(t)
	r.wantBoots(t, "web", 3) // after the cord, and after the blackout
	r.wantBoots(t, "db", 2)
}

// TestMirrorGuideRepairs also makes the slips that the product must explain.
func TestMirrorGuideRepairs(t *testing.T) {
	prereq.Long(t)
	r := followMirrorGuide(t)
	r.follow(t, mirrorGuideParts(t)[2], map[string]func(){
		"host2# vgcreate": func() { r.replaceDisk(t, ""); r.misjudgeVolume(t) },
		"host2# lvcreate": func() {
			r.replaceDisk(t, "rm -rf /etc/cluster/* /var/lib/cmand /etc/drbd.d/*.res /etc/libvirt/qemu/*.xml "+enabledFile)
			r.sh(t, r.host2, "vgcreate vms "+SharedDisk)
		},
	})
	r.migrate(t, "web", r.host2)
	r.wantOn(t, r.host2, "web")
	r.wantBoots(t, "web", 1)
	r.wantBoots(t, "db", 1)
}

func TestMirrorGuideRestore(t *testing.T) {
	prereq.Long(t)
	r := followMirrorGuide(t)
	var newest ack
	r.follow(t, mirrorGuideParts(t)[3], map[string]func(){
		"host1# clusvcadm --shutdown vm:web": func() { r.backUp(t) },
		"host1# qemu-img convert -n -t none -O raw /backup": func() {
			r.wantBoots(t, "web", 1)
			newest = r.last("web")
			r.check(t, os.Truncate(filepath.Join(r.host1.Logs(), "web.acks"), 0))
		},
		"host1# clusvcadm --shutdown vm:web &&": func() {
			if restored := r.writes(t, "web"); restored.count > newest.count {
				t.Errorf("after the restore, web has made write %d; the backup is older than write %d", restored.count, newest.count)
			}
			for _, to := range []*Host{r.host2, r.host1} {
				r.migrate(t, "web", to)
				r.wantOn(t, to, "web")
			}
		},
	})
	r.judge(t, "web")
	r.wantBoots(t, "db", 1)
	r.release(t)
}

func (r *mirrorRig) startOnLocalDisk(t *testing.T) {
	const images = "/var/lib/libvirt/images"
	r.sh(t, r.host1, "lvcreate -n local -L 8M vms; mkfs.ext4 -q /dev/vms/local; modprobe ext4; mkdir -p "+images+"; mount /dev/vms/local "+images+"; cp /srv/guest.img "+images+"/db.img; echo '"+
		counterXML("db", images+"/db.img", false)+"' >/tmp/db.xml; virsh define /tmp/db.xml; virsh start db")
	r.writes(t, "db")
}

// splitInMaintenance checks the warning of --maintenance on: only the guest beside the witness continues.
func (r *mirrorRig) splitInMaintenance(t *testing.T) {
	r.awaitOrder(t, "web", "db")
	r.migrate(t, "db", r.host2)
	t.Log(r.sh(t, r.host1, "clusvcadm --maintenance on 2>&1 | grep 'freezes the disks of vm:.*, vm:.* until'"))
	r.writeAlone(t)
	frozen := len(r.acks("db"))
	if r.sleep(10 * time.Second); len(r.acks("db")) != frozen {
		t.Error("db writes without a link and without the witness")
	}
	r.repair(t)
	r.wantOn(t, r.host2, "db")
	r.await(t, r.host1, "clusvcadm --maintenance off")
	r.awaitOrder(t, "web", "db")
}

// bootWithoutWitness cuts all power, and brings the third machine back last.
func (r *mirrorRig) bootWithoutWitness(t *testing.T) {
	r.both(t, "sync")
	r.switchOff(t, r.Hosts...)
	r.switchOn(t, r.pair...)
	r.writes(t, "web")
	r.writes(t, "db")
	r.switchOn(t, r.Hosts[2])
	r.awaitOrder(t, "web", "db")
}

// misjudgeVolume offers a replacement that lacks the last extension, and then a whole disk.
func (r *mirrorRig) misjudgeVolume(t *testing.T) {
	t.Log(r.sh(t, r.host2, "vgcreate vms "+SharedDisk+`; fails 'does not exist.*lvcreate' ccs --addmirror web /dev/vms/web
		test -z "$(cmand doctor --local | grep 'no fencing policy')"; lvcreate -n web -L 20M vms
		fails 'too small.*lvextend -L 28M /dev/vms/web.*nothing was changed' ccs --addmirror web /dev/vms/web
		test -z "$(wipefs /dev/vms/web)"; vgremove -y vms; pvremove `+SharedDisk))
	r.both(t, "modprobe loop; truncate -s 8M /tmp/whole; losetup /dev/loop0 /tmp/whole")
	t.Log(r.sh(t, r.host2, "ccs --addmirror whole /dev/loop0 --dry-run 2>&1 | grep 'is not a logical volume'"))
}

func (r *mirrorRig) backUp(t *testing.T) {
	r.sh(t, r.host1, "for night in 1 2; do VM_BACKUP_LOCAL=1 VM_BACKUP_SCRATCH=/tmp clusvcadm --hold vm:web -- vm-backup web /backup/web; done; [ $(stat -c %h /backup/web/current/*.base) = 2 ]")
	r.sleep(20 * time.Second)
}

// release restarts a released guest with the command that the release has named.
func (r *mirrorRig) release(t *testing.T) {
	h := r.last("db").host
	_, command, _ := strings.Cut(r.sh(t, h, "ccs --releasevm db 2>&1"), "same host: ")
	r.sh(t, h, "virsh destroy db; until drbdadm role db | grep ^Secondary; do sleep 1; done; fails . virsh start db\n"+command+"\nsleep 7; virsh start db")
	r.wantOn(t, h, "db")
}

func (r *mirrorRig) pullCord(t *testing.T) {
	r.wantOn(t, r.host2, "web")
	r.both(t, "sync")
	for _, h := range r.pair {
		r.await(t, h, shortLeaseInForce)
	}
	r.pullCordOf(t, r.host2)
	began := time.Now()
	r.wantOn(t, r.host1, "db")
	t.Logf("db has continued after %.0f s of the hosts' clocks", r.hostSeconds(time.Since(began)))
	r.wantOn(t, r.host1, "web")
	took := r.hostSeconds(time.Since(began))
	if t.Logf("web has restarted after %.0f s of the hosts' clocks", took); took > 180 {
		t.Error("web has waited for the outage_timeout of 180 s despite the short lease")
	}
}

// replaceDisk shuts host2 down, runs a last script there, and boots it with a blank disk.
func (r *mirrorRig) replaceDisk(t *testing.T, last string) {
	r.sh(t, r.host2, "reboot")
	r.awaitSignal(t, r.host2, "halted")
	r.sh(t, r.host2, last+"\nsync")
	r.switchOff(t, r.host2)
	r.check(t, r.host2.FitLocalDisk())
	if r.switchOn(t, r.host2); last == "" {
		r.await(t, r.host2, "clustat -Q")
	}
}
