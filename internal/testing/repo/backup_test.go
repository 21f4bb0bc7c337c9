package repo

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// The VM has the file "disk" as vda. qemu-nbd stands in for its QEMU, and the clock advances by a day with each reading.
var backupFakes = map[string]string{
	"virsh": `case "$*" in
	list*) printf '9 web 2\n%s web\n' $UUID ;;
	*" web"*) exit 1 ;; # it could be the ID of another guest
	dominfo*) echo "Persistent:     $PERSISTENT" ;;
	dumpxml*) printf "<domain>\n  <name>web</name>\n  <uuid>$UUID</uuid>\n  <devices>\n    <interface>\n      ${MAC:+<mac address='$MAC'/>}\n    </interface>\n    <disk device='$DEVICE'><target dev='vda'/></disk>\n  </devices>\n</domain>\n" ;;
	backup-begin*) cat >$T/job; qemu-nbd --fork --pid-file $T/pid -rt -e 4 -x vda -f raw -k "$(sed "s/.*socket='\([^']*\)'.*/\1/" $T/job)" $T/disk >/dev/null 2>&1 ;;
	backup-dumpxml*) cat $T/job ;;
	*domjobabort*) rm $T/job; kill $(cat $T/pid) ;;
	esac`,
	"date":      `day=$(($(cat $T/day) + 1)); echo $day >$T/day; exec /bin/date -d "2027-01-01 02:00 $day days" "$@"`,
	"clusvcadm": `exit ${SYNC:-0}`,
	"cmand":     `echo $T/day`,
}

// backupPreamble prepares the directory $B. Each run of `save` notes what the disk has held.
const backupPreamble = `umask 022; cd $T; echo 0 >day; head -c 8M /dev/urandom >disk
export B="$T/a b,c" UUID=1 MAC=1 PERSISTENT=yes DEVICE=disk VM_BACKUP_LOCAL=1 VM_BACKUP_SCRATCH=$T
save() { $SCRIPT web "$B" >&2 && cp disk "want-$(readlink "$B/current")"; }
poke() { dd if=${3:-/dev/urandom} of=disk bs=4k seek=$1 count=$2 conv=notrunc status=none; }
exact() { for d in "$B"/2*; do qemu-img convert "$d/vda.qcow2" flat; cmp flat "want-${d##*/}"; done; }
days() { echo $(ls "$B" | sed -n 's/^2027-\(..-..\)-020000$/\1/p'); }
`

func TestBackupScript(t *testing.T) {
	prereq.Programs(t, "qemu-img", "qemu-nbd", "xmllint")
	for name, c := range map[string]struct{ script, want string }{
		"only root reads": {`mkdir -p "$B/2026-12-01-020000"; save; save; find "$B" -mindepth 1 ! -type l -perm /077; ls "$B/current/"`,
			"record\nvda.base\nvda.qcow2\nvmconfig.xml"},
		"scattered blocks and zeroes take little space": {`save; for i in $(seq 0 19); do poke $((i * 50)) 1; done; poke 1024 1024 /dev/zero
			save; exact; [ $(stat -c %s "$B/current/vda.qcow2") -lt 160000 ]`, ""},
		"a disk shrinks and grows": {`save; truncate -s 5M disk; save; truncate -s 9M disk; poke 2200 1; save; exact`, ""},
		"a month begins with a full copy": {`echo 28 >day; for i in 1 2 3 4; do poke $i 1; save; done; exact; stat -c %i "$B"/2*/vda.base | uniq -c | cut -c7; days`,
			"2\n2\n01-30 01-31 02-01 02-02"},
		"the newest backup is deleted":       {`save; poke 1 1; save; rm -r "$(realpath "$B/current")"; save; exact; stat -c %h "$B/current/vda.base"`, "2"},
		"a damaged full copy is not used":    {`save; truncate -s 4M "$B/current/vda.base"; save; rm -r "$B"/2027-01-02-*; exact; days`, "01-03"},
		"nothing is deleted without a limit": {`save; save; save; days`, "01-02 01-03 01-04"},
		"the newest backups remain":          {`for i in 1 2 3 4; do poke $i 1; VM_BACKUP_KEEP=2 save; done; exact; days`, "01-04 01-05"},
		"a full copy of release 0.12 counts": {`save; cd "$B/current/"; mv vda.base vda.qcow2; rm record; cd $T; VM_BACKUP_KEEP=2 save; exact; days
			VM_BACKUP_KEEP=2 save; days`, "01-02 01-03\n01-03 01-04"},
		"a wrong clock": {`echo 9 >day; save; echo 0 >day; VM_BACKUP_KEEP=1 save; exact; days`, "01-02"},
		"a failure deletes nothing": {`save; save; export VM_BACKUP_KEEP=1; mv disk gone; save || echo failed; mv gone disk; exact; days
			SYNC=1 save 2>&1 | grep -o 'not its current record'; days`, "failed\n01-02 01-03\nnot its current record\n01-02 01-03 01-05"},
		"files of others remain": {`save; save; cd "$B"; echo mine >2027-01-02-020000/notes; mv 2027-01-03-020000 kept; ln -s kept 2027-01-01-020000
			mkdir 2026-01-01-020000; touch 2026-01-01-020000/vda.qcow2; cd $T; VM_BACKUP_KEEP=1 save; cd "$B"; echo 2026*/* 2027-01-02*/* kept/*`,
			"2026-01-01-020000/vda.qcow2 2027-01-02-020000/notes kept/record kept/vda.base kept/vda.qcow2 kept/vmconfig.xml"},
		"another VM with the name":      {`save; UUID=2 VM_BACKUP_KEEP=1 save; exact; days; stat -c %h "$B/current/vda.base"`, "01-02 01-03\n1"},
		"a VM from a file without UUID": {`PERSISTENT=no; save; UUID=2 MAC=2 save; UUID=3 MAC=2 VM_BACKUP_KEEP=1 save; exact; days`, "01-02 01-04"},
		"a VM without UUID and MAC":     {`PERSISTENT=no MAC=; save; UUID=2 VM_BACKUP_KEEP=1 save; days`, "01-03"},
		"a copy has followed the link":  {`save; rm "$B/current"; cp -r "$B"/2* "$B/current"; poke 1 1; save; exact; days; ls "$B"/current.*/record | wc -l`, "01-02 01-03\n1"},
		"a limit with a unit":           {`VM_BACKUP_KEEP=2w save 2>&1 || [ ! -e "$B" ]`, "vm-backup: VM_BACKUP_KEEP is '2w'; expected a number of backups"},
		"a passed-through LUN":          {`DEVICE=lun save 2>&1 | grep -o "device='lun' for vda\|ccs .*"; [ ! -e pid ]`, "device='lun' for vda\nccs --change vm:web backup=no"},
		"the system disk": {`VM_BACKUP_LOCAL=; $SCRIPT web /var/fangnetz-test-backup 2>&1 | grep -o 'is on the system disk'; [ ! -e /var/fangnetz-test-backup ]
			$SCRIPT --check /dev/shm/web`, "is on the system disk"},
		"help": {`$SCRIPT --help >help; grep -c Usage: help; $SCRIPT web 2>&1 | cmp - help`, "1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			for name, text := range backupFakes {
				// A shell writes them, because a parallel test could inherit an open file of this process.
				if err := exec.Command("sh", "-c", `printf '#!/bin/sh\n%s\n' "$1" | install /dev/stdin "$0"`, dir+"/"+name, text).Run(); err != nil {
					t.Fatal(err)
				}
			}
			var stderr strings.Builder
			cmd := exec.Command("sh", "-ec", "SCRIPT=$PWD/contrib/backup/vm-backup; "+backupPreamble+c.script)
			cmd.Env, cmd.Stderr = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "T="+dir), &stderr
			if out, err := cmd.Output(); err != nil || strings.TrimSpace(string(out)) != c.want {
				t.Errorf("%s\n%v:\n%s%s\nwant:\n%s", c.script, err, &stderr, out, c.want)
			}
		})
	}
}
