package hypervisor

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// allowed are the rules by which libvirt's AppArmor profile of a machine lets
// its QEMU make sockets that are not libvirt's own, as virt-aa-helper of
// libvirt 9.0 writes them for a machine called %s.
const allowed = `"/run/libvirt/**/*.tunnelmigrate.dest.%s" rw,`

// covers reports whether an AppArmor rule for a file is for path.
func covers(rule, path string) bool {
	glob := strings.Split(rule, `"`)[1]
	re := regexp.QuoteMeta(glob)
	re = strings.NewReplacer(`/\*\*/`, `/.+/`, `\*`, `[^/]*`).Replace(re)
	return regexp.MustCompile("^" + re + "$").MatchString(path)
}

func TestAppArmorAllowsTheSocket(t *testing.T) {
	for _, name := range []string{"web", "my web+1.example.com", strings.Repeat("x", 59)} {
		virt, mig := socketPaths(DefaultSocketDir, name)
		if rule := fmt.Sprintf(allowed, name); !covers(rule, mig) || covers(rule, virt) || covers(rule, mig+"2") {
			t.Errorf("QEMU's socket is %s; want one that %s is for", mig, rule)
		}
		if _, again := socketPaths(DefaultSocketDir, name); again == mig {
			t.Errorf("two migrations have the same socket %s", mig)
		}
	}
	for _, name := range []string{strings.Repeat("x", 60), strings.Repeat("x", 255)} {
		if virt, mig := socketPaths(DefaultSocketDir, name); len(virt) > maxSocketPath || len(mig) > maxSocketPath || virt == mig {
			t.Errorf("sockets %s and %s for a name of %d bytes", virt, mig, len(name))
		}
	}
}

// TestAppArmorProfile asks the installed libvirt for the rules that it would
// load, for which the kernel need not have AppArmor.
func TestAppArmorProfile(t *testing.T) {
	const helper, id = "/usr/lib/libvirt/virt-aa-helper", "00000000-0000-4000-8000-000000000001"
	if _, err := os.Stat(helper); err != nil {
		t.Skipf("libvirt has no AppArmor here: %v", err)
	}
	cmd := exec.Command(helper, "--dryrun", "--create", "--uuid", "libvirt-"+id)
	cmd.Stdin = strings.NewReader(`<domain type='qemu'><name>web</name><uuid>` + id + `</uuid><memory>65536</memory>
<os><type arch='x86_64'>hvm</type></os></domain>`)
	out, err := cmd.CombinedOutput()
	if rule := fmt.Sprintf(allowed, "web"); err != nil || !strings.Contains(string(out), rule) {
		t.Errorf("its profiles do not have the rule %s: %v\n%s", rule, err, out)
	}
}
