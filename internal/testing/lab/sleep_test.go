package lab

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// sleeperInit is process 1 of a Linux guest that suspends itself to RAM three times, and then is the lab's guest.
const sleeperInit = `#!/bin/busybox sh
busybox mount -t sysfs sysfs /sys
for round in 1 2 3; do
	busybox sleep 2
	echo deep >/sys/power/mem_sleep && echo mem >/sys/power/state && echo "awake $round"
done
exec /init
`

// TestSleepingGuest has a definition without <pm>, as those from RHCS are.
func TestSleepingGuest(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 2, programs(t)...))
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "sleeper"), []byte(sleeperInit), 0o755))
	initrd, err := exec.Command("sh", "-ec", `cat $0/initrd; echo sleeper | cpio --quiet -D "$1" -o -H newc | gzip -1`, guestDir, dir).Output()
	edit := strings.NewReplacer(guestDir+"/initrd", "/srv/sleeper.initrd", "</cmdline>", " rdinit=/sleeper</cmdline>")
	allSucceed(t, err, p.host1.WriteFile("/srv/sleeper.initrd", string(initrd), 0o644), p.host1.WriteFile("/root/desk.xml", edit.Replace(Guest{Name: "desk"}.XML()), 0o644))
	p.form(t)
	shell(t, p.host1, "virsh define /root/desk.xml && ccs --addvm desk autostart=0 --activate")
	enable(t, p.host1, "desk")
	id := run(t, p.host1, "virsh", "domid", "desk")

	eventually(t, vmDeadline, "the guest continues", func() string {
		text, err := p.host1.ConsoleText("desk")
		must(t, err)
		if now := try(t, p.host1, "virsh", "domid", "desk").Stdout; now != id {
			t.Fatalf("the guest has lost its QEMU: %s", text)
		}
		if strings.Count(text, "awake 1") != 1 || !strings.Contains(text, "awake 3") {
			return fmt.Sprintf("console: %q", text)
		}
		return ""
	})
}
