package repo

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// `make rpm` and `make install` in a copy of this host that has dnf instead of Debian's tools. The programs are
// already built.
func TestMakeOnRHEL(t *testing.T) {
	prereq.Long(t)
	prereq.System(t)
	source := filepath.Join(t.TempDir(), "source.tar")
	mustRun(t, "tar", "-cf", source, "--exclude=arm64", "Makefile", "go.mod", "LICENSE",
		"bin", "contrib", "docs", "man", "internal/testing/lab/deps", "internal/testing/lab/deps.sh")
	const makeTarget = "set -e; cd /source; make -s -o build "
	runSteps(t, inOwnRoot(t, source), []packageStep{
		{"the root is prepared", likeRHEL + `
			mkdir /source; tar -C /source -xf /fangnetz.tar; touch /source/{README,SECURITY,CHANGELOG}.md
			rm -f /usr/{bin,sbin}/{dpkg,apt,deb}* /etc/debian_version; touch /etc/redhat-release
			ln -sf true /usr/bin/go; sed s/semodule/dnf/ /usr/sbin/semodule >/usr/bin/dnf; chmod +x /usr/bin/dnf`, ``, ``, ``},
		{"dnf installs the headers", makeTarget + "deps-packages", ``, `dnf -y install .*rpm-build corosynclib-devel libvirt-devel pam-devel`, ``},
		{"make rpm changes nothing on the host", makeTarget + "rpm; rpm -qlp dist/*.rpm", `/etc/sysconfig/cman(.|\n)*/usr/sbin/cmand`, `^$`, ``},
		{"make packages omits the .deb", makeTarget + "packages; echo dist: $(ls dist)", `dist: fangnetz\S*rpm\n$`, ``, ``},
		{"make install does what the RPM does", makeTarget + "install; ls -d $(rpm -qlp dist/*.rpm); cat /etc/pam.d/luci; test ! -e /etc/default/cman",
			`password-auth`, `semodule -X 200 -i (.|\n)*restorecon (.|\n)*start virtqemud.socket`, `start cmand`},
	})
}

// The programs from Debian 12 resolve all their symbols with the C library of RHEL 9.
func TestRHEL9Library(t *testing.T) {
	prereq.Long(t)
	if release, _ := os.ReadFile("/etc/debian_version"); !strings.HasPrefix(string(release), "12.") {
		t.Skip("only a build from Debian 12 is meant for RHEL 9")
	}
	const dir = "/var/cache/fangnetz-platforms/el9"
	load := func(args ...string) string {
		return mustRun(t, append([]string{"env", "LD_BIND_NOW=1", dir + "/ld-linux-x86-64.so.2", "--library-path", dir + ":/usr/lib/x86_64-linux-gnu"}, args...)...)
	}
	if got := load(dir + "/libc.so.6"); !strings.Contains(got, "version 2.34") {
		t.Fatalf("the C library is %q; want 2.34", got)
	}
	for _, program := range []string{"bin/cmand", "bin/luci"} { // the other programs are static
		if got := load("--list", program); !strings.Contains(got, "libc.so.6 => "+dir) {
			t.Errorf("%s loads\n%s\nwant the C library in %s", program, got, dir)
		}
		if got, want := load(program, "--version"), mustRun(t, program, "--version"); got != want {
			t.Errorf("%s --version = %q; want %q", program, got, want)
		}
	}
}

func TestARM64Packages(t *testing.T) {
	prereq.Long(t)
	dir := t.TempDir()
	metadata := mustRun(t, "sh", "-ec", `mkdir "$0/rpm"; rpm2cpio dist/arm64/*.rpm | cpio -idD "$0/rpm"; dpkg-deb -x dist/arm64/*.deb "$0/deb"
		dpkg-deb -f dist/arm64/*.deb; rpm -qipR dist/arm64/*.rpm`, dir)
	for _, want := range []string{"Architecture: arm64", "libvirt0 (>=", "libcpg4 (>=", "qemu-system-arm", "Architecture: aarch64", "libvirt.so.0"} {
		if !strings.Contains(metadata, want) {
			t.Errorf("the packages lack %q:\n%s", want, metadata)
		}
	}
	programs, _ := filepath.Glob(dir + "/*/usr/sbin/*")
	if len(programs) == 0 {
		t.Error("the packages have no programs")
	}
	for _, program := range programs {
		if name := filepath.Base(program); name != "clulog" && name != "vm-backup" { // scripts
			mustRun(t, "qemu-aarch64-static", "-L", "/var/cache/fangnetz-platforms/arm64", program, "--help")
		}
	}
}
