package repo

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// own is a root of its own: this machine's, with every change kept in memory.
// systemd seems to run in it. What systemctl(1) is asked goes to /asked, and what
// concerns files alone is done.
const own = `set -e
mount --make-rprivate /
mount -t tmpfs tmpfs "$1"
mkdir "$1/upper" "$1/work" "$1/root"
mount -t overlay -o "lowerdir=/,upperdir=$1/upper,workdir=$1/work" overlay "$1/root"
cp "$2" "$1/root/fangnetz.${2##*.}"
cd "$1/root"
mount -t proc proc proc
mount --rbind /dev dev
mount -t tmpfs tmpfs run
mkdir -p run/systemd/system
rm -rf etc/cluster etc/systemd/system/corosync.service usr/sbin/policy-rc.d var/lib/libvirt/qemu/cmand
SYSTEMD_OFFLINE=1 chroot . systemctl --quiet enable corosync.service # as Debian does, but make deps does not
mv usr/bin/systemctl usr/bin/systemctl.real
cat >usr/bin/systemctl <<'END'
#!/bin/sh
echo "$*" >>/asked
case $* in
*mask* | *able*) SYSTEMD_OFFLINE=1 exec systemctl.real "$@" ;;
*is-active*) [ -e /active ] ;;
esac
END
chmod 755 usr/bin/systemctl
exec chroot . sh -c 'echo ready; exec sleep infinity'
`

// inOwnRoot returns a function that runs a script there, and gives its output and
// what systemctl was asked.
func inOwnRoot(t *testing.T, pkg string) func(script string) (output, asked string) {
	t.Helper()
	host := exec.Command("sh", "-c", own, "sh", t.TempDir(), pkg)
	host.Stderr = os.Stderr
	host.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL}
	out, err := host.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := host.Start(); err != nil {
		t.Fatalf("cannot make a root of its own, which takes root: %v", err)
	}
	t.Cleanup(func() { _, _ = host.Process.Kill(), host.Wait() })
	if line, _ := bufio.NewReader(out).ReadString('\n'); line != "ready\n" {
		t.Fatal("cannot make a root of its own")
	}
	return func(script string) (string, string) {
		t.Helper()
		cmd := exec.Command("nsenter", "-t", strconv.Itoa(host.Process.Pid), "-m", "-p", "-r", "-w", "bash", "-c", ": >/asked\n"+script)
		cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C.UTF-8", "DEBIAN_FRONTEND=noninteractive"}
		output, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s\n%s%v", script, output, err)
		}
		cmd = exec.Command("nsenter", "-t", strconv.Itoa(host.Process.Pid), "-m", "-r", "cat", "/asked")
		asked, err := cmd.Output()
		if err != nil {
			t.Fatal(err)
		}
		return string(output), string(asked)
	}
}

// Debian's package as an administrator meets it, from its installation to its purge.
func TestDebianPackage(t *testing.T) {
	prereq.System(t)
	debs, _ := filepath.Glob("dist/*.deb")
	if len(debs) != 1 {
		t.Fatalf("dist has %d packages for Debian; run make packages", len(debs))
	}
	run := inOwnRoot(t, debs[0])
	const install = "dpkg --no-triggers --force-unsafe-io --install /fangnetz.deb\n"
	runSteps(t, run, []packageStep{
		{"it is installed, and starts nothing", install, `masked corosync.service`,
			`(?m)^stop corosync.service$(.|\n)*^--quiet mask corosync.service`, `start|enable cman`},
		{"fence-agents' command steps aside", `fence_ack_manual | head -2; dpkg-divert --list fangnetz; ls /usr/sbin/fence_ack_manual.fence-agents`,
			`nodename(.|\n)*man8(.|\n)*fence-agents`, ``, ``},
		{"a user's PATH has the daily commands", `PATH=/usr/bin:/bin; clustat --help && clusvcadm --help`, `clustat(.|\n)*clusvcadm`, ``, ``},
		{"the group and the folders are there", `getent group cluster; stat -c '%a %n' /etc/cluster /run/cluster /var/lib/cmand /var/log/cluster`,
			`^cluster:.*\n750 /etc/cluster\n755 /run/cluster\n755 /var/lib/cmand\n755 /var/log/cluster\n$`, ``, ``},
		{"the example is right but for the names", `cp /etc/cluster/cluster.conf.example /etc/cluster/cluster.conf
			echo 192.0.2.1 node1 >>/etc/hosts; echo 192.0.2.2 node2 >>/etc/hosts; ccs_tool check`,
			`^/etc/cluster/cluster.conf: is valid\n$`, ``, ``},
		{"the installed guides link only to installed files", `cd /usr/share/doc/fangnetz; grep -ohP '\]\(\K[^):#]+(?=[)#])' *.md | sort -u | xargs ls -d`,
			`man/ccs.8.html`, ``, ``},
		{"the notices of the modules are there", `grep ^== /usr/share/doc/fangnetz/copyright`, `etree(.|\n)*noVNC`, ``, ``},
		{"agents find their shell library", `. /usr/share/cluster/ocf-shellfuncs; clulog -s 7 filtered && echo $OCF_NOT_RUNNING`, `^7\n$`, ``, ``},
		{"cmand stops before LVM deactivates volumes", `grep ^After= /usr/lib/systemd/system/cmand.service`, `blk-availability.service`, ``, ``},
		{"names are completed", `cd /usr/share/bash-completion/completions; . ./ccs_tool; . ./ccs; . ./cmand
			COMP_WORDS=(ccs_tool delnode ''); COMP_CWORD=2; _ccs_tool; echo ${COMPREPLY[@]}
			COMP_WORDS=(ccs_tool addvm --d); _ccs_tool; echo ${COMPREPLY[@]}
			COMP_WORDS=(ccs --rmnode ''); _ccs; echo ${COMPREPLY[@]}
			COMP_WORDS=(cmand simulate --sc); _cmand; echo ${COMPREPLY[@]}`,
			`^node1 node2\n--domain\nnode1 node2\n--script\n$`, ``, ``},
		{"luci is off, and has a user without rights", `id -Gn luci; grep -ho 'common-.*' /etc/pam.d/luci; systemctl is-enabled luci || [ $? = 1 ]`,
			`^luci\ncommon-auth\ncommon-account\ndisabled\n$`, ``, ``},
		{"systemd takes the units", `systemd-analyze verify --man=no $(dpkg -L fangnetz | grep -E "/systemd/system/[^/]*[.](service|socket)$") && echo taken`, `^taken\n$`, ``, ``},
		{"users log in to luci with their passwords", `useradd oscar; echo 'oscar:grouch' | chpasswd; unshare -n bash <<'END'
			ip link set lo up
			luci login 2>/dev/null &
			setpriv --reuid luci --regid luci --clear-groups luci --certificate /tmp/luci.pem 2>/dev/null &
			for password in wrong grouch; do
				curl -sk --retry 20 --retry-connrefused -o /dev/null -w '%{http_code}\n' -d "user=oscar&password=$password" https://127.0.0.1:8084/login
			done
			kill %1 %2
END`, `^403\n303\n$`, ``, ``},
		{"cman enables cmand", `systemctl enable cman; systemctl is-enabled cmand; systemctl disable rgmanager; systemctl is-enabled cmand && systemctl disable cman; systemctl is-enabled cmand; [ $? = 1 ]`,
			`\nenabled\n(.|\n)*\ndisabled\n$`, ``, ``},
		{"the aliases of release 0.12 are no units", `cd /usr/lib/systemd/system && readlink cman.service rgmanager.service`, `^cmand.service\ncmand-rgmanager.service\n$`, ``, ``},
		{"the logs are rotated", `echo old >/var/log/cluster/corosync.log; logrotate -f /etc/logrotate.d/cmand; cat /var/log/cluster/corosync.log.1`, `^old\n$`, ``, ``},
		{"needrestart spares cmand", `perl -e 'do "/etc/needrestart/conf.d/fangnetz.conf"; for $re (keys %{$nrconf{override_rc}}) {
			print "$_ $nrconf{override_rc}{$re}\n" for grep /$re/, qw(cmand.service luci.service) }'`, `^cmand.service 0\n$`, ``, ``},
		{"an upgrade restarts cmand and stops nothing", addHooks + `echo '#mine' >>/etc/default/cman; ` + install + `tail -1 /etc/default/cman`,
			`#mine\n$`, `(?m)^try-restart cmand.service$`, `(?m)^stop|mask`},
		{"a member that runs 0.2 must go through 0.12", `mkdir /old /member; echo 'echo cmand version 0.2.0' >/old/cmand; echo 'seq 2' >/member/cman_tool
			chmod +x /old/* /member/*; ! PATH=/member:/old:$PATH ` + install, `every later release up to 0.12`, ``, `restart|stop`},
		{"a member that runs 0.12 is upgraded", `echo 'echo cmand version 0.12.0' >/old/cmand; PATH=/member:/old:$PATH ` + install, `Setting up fangnetz`, `try-restart cmand.service`, ``},
		{"a member that runs 0.13 is upgraded", `echo 'echo cmand version 0.13.0' >/old/cmand; PATH=/member:/old:$PATH ` + install, `Setting up fangnetz`, `try-restart cmand.service`, ``},
		{"a member that runs 0.11 must go through 0.12", `echo 'echo cmand version 0.11.0' >/old/cmand; ! PATH=/member:/old:$PATH ` + install, `up to 0.12`, ``, `restart|stop`},
		{"unless all nodes are upgraded at once", `FANGNETZ_UPGRADE_ALL=1 PATH=/member:/old:$PATH ` + install, `Setting up fangnetz`, ``, ``},
		{"or its cmand is stopped", `PATH=/old:$PATH ` + install, `Setting up fangnetz`, ``, ``},
		{"<quorumd> does not prevent an upgrade", `sed -i 's,<clusternodes>,<quorumd label="q"/>&,' /etc/cluster/cluster.conf; PATH=/old:$PATH ` + install,
			`Setting up fangnetz`, ``, ``},
		{"the upgrades have kept libvirt's hooks", listHooks, `^(fangnetz other\n){2}$`, ``, ``},
		{"a removal stops cmand and keeps what it knew", `echo state >/var/lib/cmand/epoch; dpkg --no-triggers --remove fangnetz
			cat /var/lib/cmand/epoch /etc/default/cman; head -1 /usr/sbin/fence_ack_manual; ls /usr/sbin/fence_ack_manual.fence-agents 2>&1 || true`,
			`state(.|\n)*#mine\n#!/bin/bash\n.*No such file`, `stop vm-backup.timer vm-backup.service luci.service cmannotifyd.service cmand.service ricci.service\n(.|\n)*unmask corosync.service`, ``},
		{"the removal has deleted only cmand's hooks", listHooks, `^(other\n){2}$`, ``, ``},
		{"installed again, it is as before", install, `masked corosync.service`, ``, ``},
		{"a purge takes all but the administrator's", `echo tpm | install -D /dev/stdin /var/lib/cmand/records/vm:web/current
			dpkg --no-triggers --purge fangnetz; find /etc /run /var -path /var/tmp -prune -o -path '/var/cache/fangnetz*' -prune -o \( -path '*clust*' -newer /fangnetz.deb -o -name '*cman*' \) -print`,
			`\n/etc/cluster\n/etc/cluster/cluster.conf\n$`, ``, ``},
		{"the purge has kept the VM records for root", `cd /var/backups/fangnetz.*; stat -c %a .; cat records/vm:web/current`, `^700\ntpm\n$`, ``, ``},
		{"Pacemaker can run guests on Debian's example", `touch /active; echo '<primitive id="web"/>' | install -D /dev/stdin /var/lib/pacemaker/cib/cib.xml; ` + install,
			`Pacemaker has resources.*\n.*do not stop that corosync`, ``, `stop|mask`},
		{"a ring that somebody has configured is left alone", `rm /active; echo '# ours' >>/etc/corosync/corosync.conf; ` + install, `has local changes.*\n.*do not stop that corosync`, ``, `stop|mask`},
	})
}

const (
	addHooks  = "mkdir -p /etc/libvirt/hooks/{daemon,qemu}.d; touch /etc/libvirt/hooks/{daemon,qemu}.d/{fangnetz,other}\n"
	listHooks = "for dir in /etc/libvirt/hooks/{daemon,qemu}.d; do cd $dir; echo *; done"
)

type packageStep struct {
	name, script  string
	output, asked string // regular expressions
	never         string // what systemctl must not have been asked
}

func runSteps(t *testing.T, run func(script string) (output, asked string), steps []packageStep) {
	t.Helper()
	for _, step := range steps {
		output, asked := run(step.script)
		if !regexp.MustCompile(step.output).MatchString(output) {
			t.Errorf("%s: said\n%s\nwant %s", step.name, output, step.output)
		}
		if !regexp.MustCompile(step.asked).MatchString(asked) || step.never != "" && regexp.MustCompile(step.never).MatchString(asked) {
			t.Errorf("%s: systemctl was asked\n%s\nwant %s, never %s", step.name, asked, step.asked, step.never)
		}
	}
}

// What cmand's unit took away, all services would lack, for their agents are its children.
func TestServicesLackNothing(t *testing.T) {
	unit, err := os.ReadFile("contrib/systemd/cmand.service")
	if err != nil {
		t.Fatal(err)
	}
	takes := regexp.MustCompile(`(?m)^(Capability|Ambient|Restrict|SystemCall|Lock|NoNew|Protect|Private|ReadOnly|Inaccessible|Memory|UMask|Device).*`)
	if lines := takes.FindAllString(string(unit), -1); len(lines) > 0 {
		t.Errorf("cmand.service has\n%s\nwant nothing that a service may miss", strings.Join(lines, "\n"))
	}
	for _, line := range []string{"TasksMax=infinity", "KillMode=process"} {
		if !strings.Contains(string(unit), "\n"+line+"\n") {
			t.Errorf("cmand.service has no line %s", line)
		}
	}
}

// Old scripts read what these say, and test how they end.
func TestOldServiceNames(t *testing.T) {
	prereq.System(t)
	dir := t.TempDir()
	fake := "#!/bin/sh\ncase $* in\n*is-active*) [ -e " + dir + "/active ] ;;\n*show*) echo 42 ;;\nstart*) touch " + dir + "/active ;;\n" +
		"stop*) rm " + dir + "/active ;;\n*quorum*|*-q*) echo no quorum >&2; exit 2 ;;\nesac\n"
	for name, fake := range map[string]string{"systemctl": fake, "cman_tool": fake, "cmand": "#!/bin/sh\n[ $1 != qdiskd ] || { echo 43; exec systemctl is-active; }\necho $*\n[ $2 != status ] || exit 3\n", "hostname": "#!/bin/sh\necho node1\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(fake), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	script, err := filepath.Abs("contrib/etc/init")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"cman", "qdiskd", "rgmanager", "clvmd", "gfs2", "luci", "ricci"} {
		if err := os.Symlink(script, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		line, output string
		status       int
	}{
		{"cman status", "cman is not running\n", 3},
		{"rgmanager status", "rgmanager is stopped\n", 3},
		{"qdiskd status", "qdiskd is stopped\n", 3},
		{"ricci status", "ricci is stopped\n", 3},
		{"cman condrestart", "", 0},
		{"rgmanager start", "Starting Cluster Service Manager: [  OK  ]\n", 0},
		{"rgmanager status", "rgmanager (pid 42) is running...\n", 0},
		{"cman status", "cluster is running.\n", 0},
		{"cman start", "Starting cluster: \n   Starting cman... [  OK  ]\n   Waiting for quorum... no quorum\n[FAILED]\n", 1},
		{"qdiskd status", "qdiskd (pid 43) is running...\n", 0},
		{"qdiskd stop", "Stopping the Quorum Disk Daemon: qdiskd stops with cman, or when you remove <quorumd>\n[FAILED]\n", 1},
		{"cman stop", "Stopping cluster: \n   Stopping cman... [  OK  ]\n", 0},
		{"clvmd start", "storage start clvmd\n", 0},
		{"clvmd status", "storage status clvmd\n", 3},
		{"clvmd restart", "storage start clvmd\n", 0},
		{"gfs2 restart", "storage stop gfs2\nstorage start gfs2\n", 0},
		{"gfs2 condrestart", "", 0},
		{"rgmanager reload", "", 3},
		{"luci start", "Start luci... [  OK  ]\nPoint your web browser to https://node1:8084 (or equivalent) to access luci\n", 0},
		{"luci status", "luci (pid 42) is running...\n", 0},
		{"ricci status", "ricci (pid 42) is running...\n", 0},
		{"luci stop", "Stop luci... [  OK  ]\n", 0},
		{"cman", "Usage: " + dir + "/cman {start|stop|restart|reload|force-reload|condrestart|try-restart|status}\n", 2},
	} {
		name, action, _ := strings.Cut(c.line, " ")
		cmd := exec.Command(filepath.Join(dir, name), strings.Fields(action)...)
		cmd.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH")}
		out, _ := cmd.CombinedOutput()
		if got := cmd.ProcessState.ExitCode(); string(out) != c.output || got != c.status {
			t.Errorf("%s: %q, exit status %d; want %q, %d", c.line, out, got, c.output, c.status)
		}
	}
}
