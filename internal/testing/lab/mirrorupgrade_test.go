package lab

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// TestMirrorUpgrade upgrades the pair with a witness that the previous release's guide has set up, and rolls one host
// back. No guest restarts. After a pulled cord, the survivor's guest continues before the fencing.
func TestMirrorUpgrade(t *testing.T) {
	prereq.Long(t)
	r := newMirrorRig(t, 3)
	r.stageReleases(t)
	r.both(t, installCmand("older"))
	r.setUp(t, r.serveWitness(t))
	guests := r.addWebAndDB(t)
	replace := func(h *Host, release string) {
		r.sh(t, h, installCmand(release)+killDaemon)
		r.await(t, h, bothReady)
		r.awaitOrder(t, guests...)
		t.Run(h.Name+" is "+release, r.cutAndMigrate)
	}
	replace(r.host1, "newer")
	replace(r.host2, "newer")
	replace(r.host1, "older")
	replace(r.host1, "newer")
	for _, vm := range guests {
		r.wantBoots(t, vm, 1)
	}
	r.outlive(t, 40, func() { r.pullCordOf(t, r.host2) })
	r.judge(t, guests...)
}

// TestMirrorArbiter pulls a cord of a pair with an arbiter. The survivor's guest waits for the fencing, until the pair
// has changed to a witness as quorum.md says.
func TestMirrorArbiter(t *testing.T) {
	prereq.Long(t)
	r := newMirrorRig(t, 3)
	r.both(t, "modprobe softdog; echo softdog >/etc/modules-load.d/softdog.conf")
	r.setUp(t, "none")
	r.addArbiter(t)
	r.addWebAndDB(t)
	t.Run("cut", r.cutAndMigrate)
	t.Run("cord", r.waitForFencing)
	t.Run("witness", r.changeToWitness)
}

func (r *mirrorRig) cutAndMigrate(t *testing.T) {
	r.cutAndContinue(t)
	r.link(t, true)
	r.awaitOrder(t, "web", "db")
	for _, to := range []*Host{r.host2, r.host1} {
		r.migrate(t, "web", to)
		r.awaitOrder(t, "web")
	}
}

func (r *mirrorRig) waitForFencing(t *testing.T) {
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
	r.awaitOrder(t, "web", "db")
	r.judge(t, "web", "db")
	r.migrate(t, "db", r.host2)
}

func (r *mirrorRig) changeToWitness(t *testing.T) {
	boots := [2]uint32{r.last("web").boot, r.last("db").boot}
	t.Log(r.sh(t, r.host1, "cmand doctor | grep -A2 'has no witness.*arbiter'"))
	r.serveWitness(t)
	r.follow(t, manualSection(t, "quorum.md", "Change a pair to a witness"), nil)
	r.sh(t, r.Hosts[2], "pkill corosync-qnetd")
	if boots != [2]uint32{r.writes(t, "web").boot, r.writes(t, "db").boot} {
		t.Error("the change to a witness has restarted a guest")
	}
	r.outlive(t, 40, func() { r.pullCordOf(t, r.host2) })
	r.judge(t, "web", "db")
}

// addArbiter makes the third host the arbiter, and sets outage_timeout=0.
func (r *mirrorRig) addArbiter(t *testing.T) {
	arbiter := r.Hosts[2]
	r.sh(t, arbiter, "rm -rf /etc/corosync/qnetd/nssdb; mkdir -p /run/corosync-qnetd")
	r.sh(t, r.host1, "cmand arbiter-setup "+arbiter.FQDN())
	r.sh(t, arbiter, "corosync-qnetd")
	r.sh(t, r.host1, fmt.Sprintf(`ccs --setcman; ccs --exp arbiter '' host=%s; ccs --addfencedev watchdog agent=fence_watchdog
		for n in %s %s; do ccs --addmethod watchdog $n; ccs --addfenceinst watchdog $n watchdog; done
		ccs --sync --activate; ccs --change rm outage_timeout=0`, arbiter.FQDN(), r.host1.FQDN(), r.host2.FQDN()))
	r.await(t, r.host1, "clustat | grep 'Online, Quorum Disk'")
}
