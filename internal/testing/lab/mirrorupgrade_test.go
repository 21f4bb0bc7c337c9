package lab

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestMirrorUpgrade upgrades the pair with an arbiter that the previous release's guide has set up, and rolls one host
// back. No guest restarts. After a pulled cord, the survivor's guest still waits for the fencing.
func TestMirrorUpgrade(t *testing.T) {
	prereq.Long(t)
	r := newMirrorRig(t, 3)
	r.stageReleases(t)
	r.both(t, installCmand("older")+loadWatchdog)
	r.setUp(t, "none")
	r.addArbiter(t)
	guests := r.addWebAndDB(t)
	for _, step := range []struct {
		host    *Host
		release string
	}{{r.host1, "newer"}, {r.host2, "newer"}, {r.host1, "older"}, {r.host1, "newer"}} {
		r.sh(t, step.host, installCmand(step.release)+killDaemon)
		r.await(t, step.host, bothReady)
		r.awaitOrder(t, guests...)
		r.cutAndContinue(t)
		r.link(t, true)
		r.awaitOrder(t, guests...)
		for _, to := range []*Host{r.host2, r.host1} {
			r.migrate(t, "web", to)
			r.awaitOrder(t, "web")
		}
	}
	for _, vm := range guests {
		if r.last(vm).boot != 1 {
			t.Errorf("%s has restarted", vm)
		}
	}
	r.both(t, "sync")
	daemon, began := len(r.log(r.host1, "cmand.log")), time.Now()
	r.pullCordOf(t, r.host2)
	r.awaitAlarm(t, r.host1, "vm:web cannot use its disk.*continues when host2.* is fenced")
	r.wantOn(t, r.host1, "web")
	t.Logf("web has made three writes after %.0f s", r.hostSeconds(time.Since(began)))
	if log := r.log(r.host1, "cmand.log")[daemon:]; !fenceSuccess.MatchString(log) || strings.Contains(log, "as stale") {
		t.Error("web has continued before the fencing")
	}
	r.wantOn(t, r.host1, "db")
	r.repair(t)
	r.awaitOrder(t, guests...)
	r.judge(t, guests...)
}

func (r *mirrorRig) addArbiter(t *testing.T) {
	arbiter := r.Hosts[2]
	r.check(t, arbiter.AwaitSSH(t.Context()))
	r.sh(t, arbiter, "rm -rf /etc/corosync/qnetd/nssdb; mkdir -p /run/corosync-qnetd")
	r.sh(t, r.host1, "cmand arbiter-setup "+arbiter.FQDN())
	r.sh(t, arbiter, "corosync-qnetd")
	r.sh(t, r.host1, fmt.Sprintf(`ccs --setcman; ccs --exp arbiter '' host=%s; ccs --addfencedev watchdog agent=fence_watchdog
		for n in %s %s; do ccs --addmethod watchdog $n; ccs --addfenceinst watchdog $n watchdog; done
		ccs --sync --activate; ccs --change rm outage_timeout=0`, arbiter.FQDN(), r.host1.FQDN(), r.host2.FQDN()))
	r.await(t, r.host1, "clustat | grep 'Online, Quorum Disk'")
}
