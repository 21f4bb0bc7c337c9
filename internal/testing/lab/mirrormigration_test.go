package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// heldStatus stands in for drbdsetup. It holds the last check of a migration, for which the guest is paused.
const heldStatus = `#!/bin/busybox sh
while [ -e /var/log/hold ] && grep -q perform3_done /run/libvirt/qemu/web.xml; do : >/var/log/held; sleep 0.1; done
exec /usr/sbin/drbdsetup "$@"
`

// untilTransfer polls without starting programs, which would starve the migration on an emulated host.
const untilTransfer = `bash -c 'exec 3< <(sleep 600 2>&-); until [[ $(</run/libvirt/qemu/web.xml) = *perform3* || -e /var/log/ended ]]; do read -u 3 -t 0.2; done; kill $!'`

// The moments at which a fault strikes the migration of web to host2.
const (
	inTransfer     = "in the transfer"
	beforeHandover = "before the handover"
	afterHandover  = "after the handover"
)

func TestMirrorMigrationWithoutLink(t *testing.T) {
	prereq.Long(t)
	cut := mirrorEvent{name: "link fails", play: func(r *mirrorRig, t *testing.T) { r.link(t, false) }}
	playOnAMirror(t, inMigration(inTransfer, cut), inMigration(beforeHandover, cut), inMigration(afterHandover, cut))
}

// For DRBD, the faults of the next tests are the same before the handover as in the transfer.

func TestMirrorMigrationWithoutCmand(t *testing.T) {
	prereq.Long(t)
	source := mirrorEvent{name: "source cmand is killed", play: func(r *mirrorRig, t *testing.T) { r.sh(t, r.host1, killDaemon) }}
	target := mirrorEvent{name: "target cmand is killed", play: func(r *mirrorRig, t *testing.T) { r.sh(t, r.host2, killDaemon) }}
	playOnAMirror(t, inMigration(inTransfer, source), inMigration(afterHandover, source), inMigration(inTransfer, target), inMigration(afterHandover, target))
}

func TestMirrorMigrationWithoutSource(t *testing.T) {
	prereq.Long(t)
	off := mirrorEvent{name: "source loses power", play: func(r *mirrorRig, t *testing.T) { r.switchOff(t, r.host1) }, restarts: "web", victim: 1}
	playOnAMirror(t, inMigration(inTransfer, off), inMigration(afterHandover, off))
}

func TestMirrorMigrationWithoutTarget(t *testing.T) {
	prereq.Long(t)
	off := mirrorEvent{name: "target loses power", play: func(r *mirrorRig, t *testing.T) { r.switchOff(t, r.host2) }, restarts: "db", victim: 2}
	late := off
	late.restarts += " web" // I33
	playOnAMirror(t, inMigration(inTransfer, off), inMigration(afterHandover, late))
}

func TestMirrorMigrationBesideAdjust(t *testing.T) {
	prereq.Long(t)
	adjust := mirrorEvent{name: "drbdadm adjust", play: func(r *mirrorRig, t *testing.T) { r.both(t, "drbdadm adjust web || true") }} // DRBD may refuse
	playOnAMirror(t, inMigration(beforeHandover, adjust))
}

func inMigration(moment string, fault mirrorEvent) mirrorEvent {
	e := fault
	e.name += " " + moment
	e.play = func(r *mirrorRig, t *testing.T) { r.strikeMigration(t, moment, fault) }
	return e
}

func (r *mirrorRig) strikeMigration(t *testing.T, moment string, fault mirrorEvent) {
	const signalTarget = "kill -%s $(cat /run/libvirt/qemu/web.pid)"
	release := func() { r.check(t, os.RemoveAll(filepath.Join(r.host1.Logs(), "hold"))) }
	prepare := "virsh migrate-setspeed web 1"
	if moment != inTransfer {
		prepare = "virsh migrate-setspeed web 1000; rm -f /var/log/held; touch /var/log/hold; echo '" + heldStatus + "' >/tmp/held; install /tmp/held /usr/local/sbin/drbdsetup; sync"
	}
	r.sh(t, r.host1, prepare+"; set +ex; (clusvcadm -M vm:web -m "+r.host2.FQDN()+"; : >/var/log/ended) >/var/log/migration 2>&1 &")
	if moment == inTransfer {
		r.sh(t, r.host1, untilTransfer+"; sleep 1; grep Primary/Primary /proc/drbd")
	} else {
		r.awaitSignal(t, r.host1, "held")
	}
	if moment == afterHandover { // the finish call then waits for the target's QEMU
		r.sh(t, r.host2, fmt.Sprintf(signalTarget, "STOP"))
		release()
		r.await(t, r.host1, "grep -r sent /run/cluster/migrations")
	}
	fault.play(r, t)
	if release(); moment == afterHandover && fault.victim != 2 {
		r.sh(t, r.host2, fmt.Sprintf(signalTarget, "CONT"))
	}
	if fault.victim != 1 {
		r.awaitSignal(t, r.host1, "ended")
	}
	owner := r.writes(t, "web").host
	r.await(t, owner, "virsh domjobinfo web | grep None") // or it could not migrate again
	t.Logf("web continues on %s: %s", owner.Name, r.log(r.host1, "migration"))
	if r.writes(t, "db"); fault.victim == 0 {
		r.await(t, r.other(owner), "drbdadm role web | grep ^Secondary")
	}
}
