package lab

import (
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// TestStorageUnprovenGFS2 cuts off a host whose power device is unproven. DLM keeps that host's locks until its own
// deadline. The test logs for how long that blocks each kind of write on a healthy host.
func TestStorageUnprovenGFS2(t *testing.T) {
	prereq.Long(t)
	r := newSANRig(t, 3)
	r.onBoot = "ln -sf fence_lab /usr/sbin/fence_dummy; " // only an agent that is known to switch power can be unproven
	r.form(t, strings.ReplaceAll(r.QEMUClusterConf(`<rm outage_timeout="40"/>`), "fence_lab", "fence_dummy"), "cmand")
	victim := r.Hosts[2]
	verify := r.startWriter(t, victim, "journal")

	const dd = "/bin/dd if=/dev/zero bs=4k count=1 oflag=direct conv=notrunc,fdatasync status=none"
	writes := map[string]string{"allocated": dd + " of=/gfs/allocated", "sparse": dd + " of=/gfs/sparse seek=$((n+=1))", "new": "touch /gfs/new && rm /gfs/new"}
	r.sh(t, r.host1, dd+" of=/gfs/allocated")
	for name, write := range writes {
		r.sh(t, r.host1, fmt.Sprintf(`busybox sh -c 'while [ ! -e /run/stop ] && %s; do cut -d" " -f1 /proc/uptime; sleep 0.5; done' </dev/null >/var/log/%s 2>&1 &`, write, name))
	}
	awaitWrites := func() {
		for name := range writes {
			before := strings.Count(r.log(r.host1, name), "\n")
			r.until(t, "host1 writes: "+name, func() bool { return strings.Count(r.log(r.host1, name), "\n") > before+2 })
		}
	}
	awaitWrites()

	r.setLinks(t, (*Host).Cut, victim)
	r.until(t, "the host is switched off", func() bool { return !victim.On() })
	r.await(t, r.host1, "clustat --json | grep 'may have switched another host'")
	r.sh(t, r.host1, "dlm_tool ls | grep 'wait fencing'")
	r.until(t, "the fencing counts", func() bool {
		return strings.Contains(r.log(r.host1, "cmand.log"), "fence "+victim.ClusterName()+" success")
	})
	awaitWrites()
	r.sh(t, r.host1, "touch /run/stop; sleep 3")
	for name := range writes {
		longest := r.sh(t, r.host1, `awk 'NR > 1 && $1 - last > most { most = $1 - last } { last = $1 } END { print most }' /var/log/`+name)
		t.Logf("%s: the longest write took %s s of host1's clock", name, strings.TrimSpace(longest))
	}
	verify(r.host1)
	r.fsck(t)
}
