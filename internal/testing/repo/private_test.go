package repo

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// The VM has the disk vda, whose type is $TYPE. The tools create their files as the real ones do, with the umask.
var backupFakes = map[string]string{
	"virsh": `case $* in
	*"[true()]"*) echo '<target dev="vda"/>' ;;
	*"@type!='file'"*) [ $TYPE = file ] || echo '<target dev="vda"/>' ;;
	backup-begin*) cat >$JOB ;;
	backup-dumpxml*) cat $JOB ;;
	*domjobabort*) rm $JOB ;;
	esac`,
	"virtnbdbackup": `while [ "$1" != --output ]; do shift; done; sleep 0.1; mkdir "$2" && echo data >"$2/vda.full.data"`,
	"qemu-img":      `for last; do :; done; sleep 0.1; echo data >"$last"`,
	"clusvcadm":     ``,
}

func TestBackupsArePrivate(t *testing.T) {
	for _, kind := range []string{"file", "block"} {
		dir := t.TempDir()
		for name, text := range backupFakes {
			if err := os.WriteFile(dir+"/"+name, []byte("#!/bin/sh\n"+text+"\n"), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		cmd := exec.Command("sh", "-ec", `umask 022; mkdir -p $0/2026-12-01-020000; contrib/backup/vm-backup web $0 >&2
ls $0/current/vda.* >&2; find $0 -mindepth 1 ! -type l -perm /077`, dir+"/backup")
		var stderr strings.Builder
		cmd.Env, cmd.Stderr = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "TYPE="+kind, "JOB="+dir+"/job", "VM_BACKUP_SCRATCH="+dir, "VM_BACKUP_LOCAL=1"), &stderr
		if open, err := cmd.Output(); err != nil || len(open) > 0 {
			t.Errorf("a disk of type %s: %v: %s\nOther users have access to:\n%s", kind, err, &stderr, open)
		}
	}
}

func TestManualOpensNothingToLocalUsers(t *testing.T) {
	for page, rule := range map[string]struct{ command, private string }{
		"docs/vms.md":       {`--graphics vnc.*`, `listen=(socket|none)`},
		"docs/backup.md":    {`.*virtnbdrestore -.*`, `umask 077`},
		"man/cmannotifyd.8": {`install .*webhook`, `-m 700`},
	} {
		text, err := os.ReadFile(page)
		commands := regexp.MustCompile(rule.command).FindAll(text, -1)
		if err != nil || len(commands) == 0 {
			t.Errorf("%s lacks %q: %v", page, rule.command, err)
		}
		for _, command := range commands {
			if !regexp.MustCompile(rule.private).Match(command) {
				t.Errorf("%s has %q; want %s", page, command, rule.private)
			}
		}
	}
}

func TestBackupRefusesTheSystemDisk(t *testing.T) {
	const dir = "/var/fangnetz-test-backup"
	out, err := exec.Command("contrib/backup/vm-backup", "web", dir+"/web").CombinedOutput()
	if _, missing := os.Stat(dir); err == nil || missing == nil || !strings.Contains(string(out), "is on the system disk") {
		os.RemoveAll(dir)
		t.Errorf("%v, and the directory: %v:\n%s", err, missing, out)
	}
	if out, err := exec.Command("contrib/backup/vm-backup", "--check", "/dev/shm/web").CombinedOutput(); err != nil {
		t.Errorf("another file system: %v:\n%s", err, out)
	}
}
