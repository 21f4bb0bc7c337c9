package lab

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"fangnetz/internal/host/mirror"
	"fangnetz/internal/host/startguard"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

func TestMirrorOrdinaryWork(t *testing.T) {
	prereq.Long(t)
	playOnAMirror(t,
		mirrorEvent{name: "migration and back", play: (*mirrorRig).migrateAndBack},
		mirrorEvent{name: "second copy", play: (*mirrorRig).startByHand},
		mirrorEvent{name: "conversion", play: (*mirrorRig).convert},
	)
}

func TestMirrorLink(t *testing.T) {
	prereq.Long(t)
	playOnAMirror(t,
		mirrorEvent{name: "link out briefly", play: func(r *mirrorRig, t *testing.T) { r.link(t, false); r.sleep(10 * time.Second) }},
		mirrorEvent{name: "link out for good", play: (*mirrorRig).loseLink, restarts: "web"},
		mirrorEvent{name: "link out while cmand restarts", play: (*mirrorRig).loseLinkAndDaemon},
	)
}

func TestMirrorAdministrator(t *testing.T) {
	prereq.Long(t)
	playOnAMirror(t,
		mirrorEvent{name: "administrator", play: (*mirrorRig).repairByHand, restarts: "web"},
		mirrorEvent{name: "refused devices", play: (*mirrorRig).refuseDevices},
		mirrorEvent{name: "renamed host", play: (*mirrorRig).renameHost},
	)
}

func TestMirrorDisk(t *testing.T) {
	prereq.Long(t)
	playOnAMirror(t,
		mirrorEvent{name: "disk fails", play: (*mirrorRig).failDisk},
		mirrorEvent{name: "disk stalls", play: (*mirrorRig).stallDisk},
	)
}

func TestMirrorFailedHost(t *testing.T) {
	prereq.Long(t)
	playOnAMirror(t,
		mirrorEvent{name: "power loss", play: func(r *mirrorRig, t *testing.T) { r.switchOff(t, r.host2); r.wantOn(t, r.host1, "web", "db") }, restarts: "db", victim: 2},
		mirrorEvent{name: "hang", play: func(r *mirrorRig, t *testing.T) { r.hang(t, r.host1); r.wantOn(t, r.host2, "web", "db") }, restarts: "web", victim: 1},
		mirrorEvent{name: "link and then owner", play: (*mirrorRig).loseLinkAndOwner, restarts: "web", victim: 1},
	)
}

func TestMirrorRollingReboot(t *testing.T) {
	prereq.Long(t)
	playOnAMirror(t,
		mirrorEvent{name: "rolling reboot", play: (*mirrorRig).rollReboot},
	)
}

func TestMirrorBlackout(t *testing.T) {
	prereq.Long(t)
	playOnAMirror(t,
		mirrorEvent{name: "blackout", play: func(r *mirrorRig, t *testing.T) { r.switchOff(t, r.pair...); r.bootAlone(t, r.host1) }, restarts: "web db", victim: 2},
		mirrorEvent{name: "blackout with an old host first", play: (*mirrorRig).bootOldHostFirst, restarts: "web db", victim: anyHost},
	)
}

func TestMirrorAbsentHost(t *testing.T) {
	prereq.Long(t)
	playOnAMirror(t,
		mirrorEvent{name: "absent host", play: (*mirrorRig).missOutdating, restarts: "web db", victim: 1},
	)
}

func TestMirrorOverride(t *testing.T) {
	prereq.Long(t)
	playOnAMirror(t).forceOldCopy(t) // it loses writes, so it is no event
}

func (r *mirrorRig) migrateAndBack(t *testing.T) {
	move := func(vm string, to *Host) string { return "clusvcadm -M vm:" + vm + " -m " + to.FQDN() }
	r.sh(t, r.host1, move("web", r.host2)+" --dry-run; "+move("web", r.host2)+"; "+move("web", r.host1)+"; drbdadm role web | grep Primary/Secondary")
	r.sh(t, r.host1, move("web", r.host2)+" & "+move("db", r.host1)+"; wait $!")
	r.sh(t, r.host1, "clusvcadm --drain "+r.host2.FQDN())
	r.wantOn(t, r.host1, "web", "db")
	r.sh(t, r.host1, "clusvcadm --undrain "+r.host2.FQDN())
}

// cutAndContinue cuts the link, and waits until each guest continues with one copy.
func (r *mirrorRig) cutAndContinue(t *testing.T) {
	r.link(t, false)
	r.wantOn(t, r.host1, "web")
	r.wantOn(t, r.host2, "db")
	r.sh(t, r.host1, "drbdadm dstate db | grep ^Outdated")
	r.sh(t, r.host2, "drbdadm dstate web | grep ^Outdated")
}

func (r *mirrorRig) loseLink(t *testing.T) {
	boot := r.last("web").boot
	r.both(t, "dmesg -C")
	r.cutAndContinue(t)
	for _, h := range r.pair {
		t.Logf("%s has held I/O for %.1f s after DRBD noticed the loss", h.Name, suspensions(r.sh(t, h, "dmesg")))
	}
	r.awaitAlarm(t, r.host1, "vm:db has only one good copy, on host2")
	r.sh(t, r.host1, "fails . clusvcadm -M vm:web -m "+r.host2.FQDN()+"; fails . clusvcadm -r vm:web; fails UpToDate drbdadm primary db")
	r.sleep(mirror.LinkTimeout)
	if r.writes(t, "web").boot != boot {
		t.Error("web has restarted")
	}
	r.sh(t, r.host1, "clusvcadm -R vm:web")
	r.wantOn(t, r.host1, "web")
}

const killDaemon = "pkill -KILL -o -x cmand; sleep 1; NOTIFY_SOCKET=/run/notify /etc/rc.boot cmand"

func (r *mirrorRig) loseLinkAndDaemon(t *testing.T) {
	r.link(t, false)
	r.sh(t, r.host1, "pkill -KILL -o -x cmand; drbdadm disconnect --force web; drbdadm connect web; sleep 2; NOTIFY_SOCKET=/run/notify /etc/rc.boot cmand")
	r.wantOn(t, r.host1, "web")
	r.wantOn(t, r.host2, "db")
	r.sh(t, r.host2, "drbdadm dstate web | grep ^Outdated")
	// The replica is outdated, or host2 has listed it as stale while cmand was down.
	r.awaitAlarm(t, r.host1, "vm:db has only one good copy, on host2")
	r.sh(t, r.host1, `fails 'Need access to UpToDate data\|while peer is not outdated' drbdadm primary db`)
}

func (r *mirrorRig) startByHand(t *testing.T) {
	r.sh(t, r.host1, "ccs --change rm start_guard=0")
	r.await(t, r.host2, "test ! -e "+startguard.HookFile)
	r.sh(t, r.host2, "echo '"+counterXML("copy", "/dev/drbd0", false)+`' >/tmp/copy.xml; virsh define /tmp/copy.xml
		fails drbd0 virsh start copy; virsh undefine copy; fails 'Multiple primaries' drbdadm primary web; ccs --change rm start_guard=1`)
}

// repairByHand checks that cmand undoes nothing that an administrator does, and promotes no unsafe resource.
func (r *mirrorRig) repairByHand(t *testing.T) {
	r.sh(t, r.host1, "clusvcadm -d vm:web; drbdadm role web | grep Secondary/Secondary; drbdadm disconnect db")
	r.sh(t, r.host2, "drbdadm primary web; sleep 7; drbdadm role web | grep ^Primary")
	r.sh(t, r.host1, "drbdadm cstate db | grep StandAlone; drbdadm down db; sleep 7; fails . drbdadm role db; drbdadm up db")
	r.both(t, "cp /etc/drbd.d/web.res /tmp; sed -i /fenc/d /etc/drbd.d/web.res")
	r.awaitAlarm(t, r.host1, "lacks 'disk { fencing resource-and-stonith; } handlers { fence-peer")
	r.sh(t, r.host1, "fails . clusvcadm -e vm:web; clusvcadm -d vm:web; drbdadm role web | grep ^Secondary")
	r.both(t, "cp /tmp/web.res /etc/drbd.d; sync")
	r.await(t, r.host1, "clusvcadm --dry-run -e vm:web -m "+r.host1.FQDN())
	r.sh(t, r.host1, "clusvcadm -e vm:web -m "+r.host1.FQDN())
	r.wantOn(t, r.host1, "web")
}

func (r *mirrorRig) refuseDevices(t *testing.T) {
	const add = "ccs --addmirror new /dev/vms/new"
	const untouched = `test ! -e /etc/drbd.d/new.res; fails "" sh -c 'wipefs /dev/vms/new | grep drbd'`
	r.both(t, "lvcreate -L 16M -n new vms")
	r.sh(t, r.host2, "mkswap /dev/vms/new; fails 'contains data' "+add+"; wipefs -a /dev/vms/new; exec 9>/dev/vms/new; fails 'in use' "+add)
	r.sh(t, r.host1, "fails 'in use' ccs --addmirror new /dev/vms/web; fails 'other devices' ccs --addmirror web /dev/vms/new; "+add+" --dry-run | grep /dev/drbd2")
	r.both(t, untouched)
	r.sh(t, r.host1, add+" >/dev/null 2>&1 & until test -e /etc/drbd.d/new.res; do sleep 0.1; done; kill -9 $!; "+
		add+" & "+add+"; wait $!; drbdadm dstate new | grep UpToDate/UpToDate; ccs --addmirror web /dev/vms/web")
	r.both(t, `fails "" grep -rF "$(sed -n 's/.*shared-secret "\(.*\)";/\1/p' /etc/drbd.d/new.res)" /var/log; drbdadm down new; rm /etc/drbd.d/new.res; sync`)
}

func (r *mirrorRig) renameHost(t *testing.T) {
	r.migrate(t, "db", r.host1)
	r.sh(t, r.host2, "hostname host2")
	r.awaitAlarm(t, r.host1, "vm:web is not protected: on host2.*uname -n")
	r.await(t, r.host1, "clusvcadm --dry-run -M vm:web -m "+r.host2.FQDN()+" 2>&1 | grep 'uname -n'")
	r.sh(t, r.host1, `clustat --json -s vm:web | grep '"good_copies": 1'`)
	r.sh(t, r.host2, "hostname "+r.host2.FQDN())
}

func (r *mirrorRig) failDisk(t *testing.T) {
	r.sh(t, r.host1, "echo offline >/sys/block/sda/device/state")
	r.awaitAlarm(t, r.host2, "vm:web has only one good copy, on host2.* has lost a disk")
	r.wantOn(t, r.host1, "web")
	r.sh(t, r.host1, "clusvcadm --drain "+r.host1.FQDN())
	r.wantOn(t, r.host2, "web", "db")
	r.sh(t, r.host2, "drbdadm pause-sync all")
	r.sh(t, r.host1, "echo running >/sys/block/sda/device/state; drbdadm attach all")
	r.awaitAlarm(t, r.host1, "resynchronizing ([0-9]*% in sync)")
	r.sh(t, r.host1, "clusvcadm --undrain "+r.host1.FQDN()+" || true")
	r.wantOn(t, r.host2, "web")
	r.sh(t, r.host2, "drbdadm resume-sync all")
	r.until(t, "web returns", func() bool { return r.last("web").host == r.host1 })
}

func (r *mirrorRig) stallDisk(t *testing.T) {
	r.sh(t, r.host1, "dmsetup suspend --nolockfs vms-web")
	r.awaitAlarm(t, r.host2, "vm:web may be unable to write: on host1.*does not respond")
	r.sh(t, r.host1, "dmsetup resume vms-web")
}

// convert goes to two permanent Primaries, and back as cluster-storage(5) says.
func (r *mirrorRig) convert(t *testing.T) {
	r.useTwoPrimaries(t)
	r.migrate(t, "web", r.host2)
	r.sh(t, r.host1, "drbdadm role web | grep Primary/Primary; ccs --change rm drbd=manage")
}

// wantWaiting checks that a host with quorum refuses to start web.
func (r *mirrorRig) wantWaiting(t *testing.T, h *Host, why string) {
	before := len(r.acks("web"))
	r.awaitAlarm(t, h, "vm:web waits for its newest data.*"+why+".*drbdadm primary --force web.*loses")
	r.await(t, h, "clustat --json -s vm:web | grep retrying")
	r.sh(t, h, "fails . drbdadm primary web")
	if len(r.acks("web")) != before {
		t.Fatal("web has started on an old copy")
	}
}

func (r *mirrorRig) loseLinkAndOwner(t *testing.T) {
	r.cutAndContinue(t)
	r.switchOff(t, r.host1)
	r.wantWaiting(t, r.host2, "is outdated")
	r.switchOn(t, r.host1)
	r.wantOn(t, r.host1, "web")
}

func (r *mirrorRig) rollReboot(t *testing.T) {
	r.sh(t, r.host2, "drbdadm pause-sync web; drbdadm invalidate web")
	r.awaitAlarm(t, r.host1, "resynchronizing")
	r.sh(t, r.host1, "clusvcadm --reboot all --no-wait")
	r.await(t, r.host1, "clustat --json | grep 'DRBD resource web is resynchronizing'")
	r.sh(t, r.host2, "drbdadm resume-sync web")
	for range r.pair {
		var h *Host
		r.until(t, "a host halts", func() bool {
			return slices.ContainsFunc(r.pair, func(o *Host) bool { h = o; return os.Remove(filepath.Join(o.Logs(), "halted")) == nil })
		})
		r.sh(t, r.other(h), "test $(grep -c UpToDate/Outdated /proc/drbd) = 2") // so no write waits for the power-off
		r.switchOff(t, h)
		r.switchOn(t, h)
	}
	r.await(t, r.host1, `! clustat --json | grep '"drained": true' && test $(clustat | grep -c 'host1.*started') = 1 -a $(clustat | grep -c 'host2.*started') = 1`)
}

// bootAlone boots one host, and overrides the cluster's own wait for the other. The mirror must still wait.
func (r *mirrorRig) bootAlone(t *testing.T, h *Host) {
	r.switchOn(t, h)
	r.continueAlone(t, h)
	r.wantWaiting(t, h, "may be old")
}

// continueAlone also ends the wait that follows fence_node, because a host that starts alone has no proof of the other's BMC.
func (r *mirrorRig) continueAlone(t *testing.T, h *Host) {
	r.await(t, h, "cman_tool expected -e 1")
	r.await(t, h, "clustat -Q")
	r.sh(t, h, "fence_node "+r.other(h).FQDN())
	r.sh(t, h, "if ! said=$(echo absolutely | fence_ack_manual "+r.other(h).FQDN()+` 2>&1); then echo "$said" | grep 'is not waiting to be fenced'; fi`)
}

func (r *mirrorRig) bootOldHostFirst(t *testing.T) {
	r.switchOff(t, r.host2)
	r.wantOn(t, r.host1, "web", "db")
	r.switchOff(t, r.host1)
	r.bootAlone(t, r.host2)
}

// missOutdating breaks the link while host2 is outside the cluster, so that DRBD there keeps saying UpToDate.
func (r *mirrorRig) missOutdating(t *testing.T) {
	r.migrate(t, "db", r.host1)
	r.sh(t, r.host2, "systemctl stop cmand")
	r.link(t, false)
	r.wantOn(t, r.host1, "web", "db")
	r.await(t, r.host2, "test $(grep -c UpToDate/DUnknown /proc/drbd) = 2")
	r.switchOff(t, r.host1)
	r.sh(t, r.host2, "systemctl start cmand")
	r.bootAlone(t, r.host2)
}

// forceOldCopy types the command of the alarm, and then leaves the split brain as the manual says.
func (r *mirrorRig) forceOldCopy(t *testing.T) {
	owner := r.writes(t, "web").host
	other := r.other(owner)
	r.link(t, false)
	r.wantOn(t, owner, "web")
	r.sh(t, owner, "systemctl stop cmand")
	r.wantWaiting(t, other, "is outdated")
	r.sh(t, other, cluster.ForcePromotion("web"))
	r.writes(t, "web")
	r.link(t, true)
	r.sh(t, owner, "systemctl start cmand")
	r.awaitAlarm(t, other, "web does not try to connect")
	r.await(t, owner, "drbdadm dstate web | grep ^Outdated")
	r.sh(t, owner, "drbdadm secondary web; drbdadm disconnect web || true; drbdadm connect --discard-my-data web")
	r.sh(t, other, "drbdadm connect web || drbdadm cstate web | grep -v StandAlone")
	r.await(t, other, "drbdadm role web | grep Primary/Secondary && drbdadm dstate web | grep UpToDate/UpToDate")
}
