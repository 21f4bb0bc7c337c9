package repo

import (
	"path/filepath"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// likeRHEL adds what the RPM's scripts look for. The SELinux tools only log their arguments.
const likeRHEL = `mkdir -p /etc/selinux; touch /etc/selinux/config
for tool in semodule restorecon; do
	rm -f /usr/sbin/$tool
	printf '#!/bin/sh\necho %s "$@" >>/asked\n[ ! -e /no-policy ]\n' $tool >/usr/sbin/$tool
	chmod 755 /usr/sbin/$tool
done
printf '[Socket]\nListenStream=/run/libvirt/virtqemud-sock\n[Install]\nWantedBy=sockets.target\n' >/etc/systemd/system/virtqemud.socket
systemctl --quiet enable virtqemud.socket`

// The RPM's scripts from installation to removal, run by rpm in a copy of this Debian host.
func TestRPMPackage(t *testing.T) {
	prereq.Long(t)
	prereq.System(t)
	rpms, _ := filepath.Glob("dist/*.rpm")
	if len(rpms) != 1 {
		t.Fatalf("dist has %d RPM packages; run make packages", len(rpms))
	}
	const (
		install = "rpm --nodeps --install /fangnetz.rpm\n"
		upgrade = "rpm --nodeps --reinstall /fangnetz.rpm\n" // runs the scripts of an upgrade
		remove  = "rpm --nodeps --erase fangnetz\n"
		label   = `semodule -X 200 -i /usr/share/selinux/packages/fangnetz.cil\nrestorecon -R /usr/sbin/cmand /usr/lib/fangnetz /var/lib/cmand\n`
	)
	runSteps(t, inOwnRoot(t, rpms[0]), []packageStep{
		{"the root is prepared", likeRHEL, ``, ``, ``},
		{"an installation labels cmand and starts only libvirt's enabled sockets", install, ``,
			label + `(.|\n)*\nstart virtqemud.socket\n`, `start (cmand|luci|virtnetworkd)|restart|(?m)^enable`},
		{"the files are in RHEL's places", `set -e; getent group cluster; id -un luci; cat /etc/pam.d/luci
			ls -d /run/cluster /etc/sysconfig/cman /usr/lib/firewalld/services/fangnetz{,-luci}.xml /usr/share/selinux/packages/fangnetz.cil
			ls -L /etc/rc.d/init.d/rgmanager; rpm --verify --nodeps fangnetz; cmand --version`, `password-auth`, ``, ``},
		{"an upgrade restarts the labelled cmand and keeps settings", `echo '#mine' >>/etc/sysconfig/cman; ` + upgrade + `tail -1 /etc/sysconfig/cman`,
			`#mine\n$`, label + `(.|\n)*try-restart cmand.service`, `stop|disable|-r fangnetz`},
		{"an upgrade keeps libvirt's hooks", addHooks + upgrade + listHooks, `\b(fangnetz other\n){2}$`, ``, ``},
		{"a host that uses libvirtd keeps it", `touch /active; ` + upgrade, ``, `try-restart cmand.service`, `start virt`},
		{"a policy without the types does not fail the upgrade", `touch /no-policy; ` + upgrade + `rm /no-policy`,
			`cannot set the SELinux labels`, `try-restart cmand.service`, `restorecon`},
		{"a member that runs 0.11 must go through 0.12", `rm /usr/sbin/{cmand,cman_tool}; echo 'echo cmand version 0.11.0' >/usr/sbin/cmand
			echo 'seq 2' >/usr/sbin/cman_tool; chmod +x /usr/sbin/{cmand,cman_tool}; ! ` + upgrade, `up to 0.12`, ``, `restart|stop`},
		{"unless all nodes are upgraded at once", `FANGNETZ_UPGRADE_ALL=1 ` + upgrade, ``, `try-restart cmand.service`, ``},
		{"a removal stops and disables cmand, and keeps its state", `systemctl --quiet enable cmand; echo state >/var/lib/cmand/epoch; ` + remove +
			`cat /var/lib/cmand/epoch; tail -1 /etc/sysconfig/cman.rpmsave; find /etc/systemd /usr/lib/systemd /usr/sbin -name 'cmand*'`,
			`state\n#mine\n$`, `stop vm-backup.timer vm-backup.service luci.service cmannotifyd.service cmand.service ricci.service\nsemodule -X 200 -r fangnetz\n`, ``},
		{"the removal has deleted only cmand's hooks", listHooks, `^(other\n){2}$`, ``, ``},
		{"without SELinux, its tools are not run", `rm /etc/selinux/config; ` + install + remove, ``, ``, `semodule|restorecon`},
	})
}
