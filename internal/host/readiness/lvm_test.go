package readiness

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestInactiveSharedVolume(t *testing.T) {
	root := hostFiles(t)
	const lvs = "#!/bin/sh\ncase $0 in */pvs) echo vg,plain,/dev/sda; exit;; esac\necho dlm:vg:plain:a:b:-wi; echo dlm:vg:origin:a:c:owi; echo sanlock:san:lv:d:e:-wi; exit 5\n"
	if err := errors.Join(os.MkdirAll(root+"/sys/kernel/dlm", 0o700), os.MkdirAll(root+"/run/lvm/lvmlockd.socket", 0o700),
		os.WriteFile(root+"/lvs", []byte(lvs), 0o700), os.Symlink("lvs", root+"/pvs")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", root)
	for path, want := range map[string]string{
		"/dev/vg/plain":  "[]",
		"/dev/vg/origin": "[{migration disks logical volume vg/origin has an LVM snapshot",
		"/dev/vg/typo":   "[{blocker disks disk /dev/vg/typo does not exist",
		"/dev/san/lv":    "[]",
	} {
		disk := device("<disk type='block'><driver type='qcow2'/><source dev='%s'/></disk>", path)
		if got := fmt.Sprint(check(t, root, &fakeLibvirt{}, disk)["vm:0"]); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s; want %s", path, got, want)
		}
	}
	volume := device("<disk type='volume'><source pool='logical' volume='%s'/></disk>", "origin")
	for root, want := range map[string]string{root: "[{migration disks logical volume vg/origin", hostFiles(t): "will try to activate it"} {
		if got := fmt.Sprint(check(t, root, &fakeLibvirt{}, volume)["vm:0"]); !strings.Contains(got, want) {
			t.Errorf("a volume of an inactive pool: %s; want %s", got, want)
		}
	}
}
