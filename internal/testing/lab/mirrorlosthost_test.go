package lab

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

func TestMirrorLostHost(t *testing.T) {
	prereq.Long(t)
	playOnAMirror(t,
		pulledCord(40),
		hungHost(40),
		hungHost(180),
	)
}

// TestMirrorPulledCord has the outage_timeout of ccs --setup.
func TestMirrorPulledCord(t *testing.T) {
	prereq.Long(t)
	playOnAMirror(t,
		pulledCord(180),
	)
}

func TestMirrorLateReturn(t *testing.T) {
	prereq.Long(t)
	playOnAMirror(t,
		staleHost("returns late", func(r *mirrorRig, t *testing.T) { r.returnLate(t, false) }),
		staleHost("returns late with the cable", func(r *mirrorRig, t *testing.T) { r.returnLate(t, true) }),
	)
}

func TestMirrorEarlyReturn(t *testing.T) {
	prereq.Long(t)
	playOnAMirror(t,
		staleHost("returns early", (*mirrorRig).returnEarly),
		staleHost("returns early with the cable", (*mirrorRig).returnEarlyWithCable),
	)
}

func TestMirrorUnawareHost(t *testing.T) {
	prereq.Long(t)
	playOnAMirror(t,
		staleHost("has stood still", (*mirrorRig).standStill),
		staleHost("is rolled back", (*mirrorRig).returnRolledBack),
	)
}

func TestMirrorWitness(t *testing.T) {
	prereq.Long(t)
	playOnAMirror(t,
		mirrorEvent{name: "witness hangs", play: (*mirrorRig).loseWitnessAndCord, restarts: "db", victim: 2},
	)
}

func TestMirrorAlone(t *testing.T) {
	prereq.Long(t)
	playOnAMirror(t,
		mirrorEvent{name: "cut off briefly", play: (*mirrorRig).writeAlone},
		mirrorEvent{name: "without the switch and the witness", play: (*mirrorRig).stayAlone},
	)
}

func TestMirrorAddress(t *testing.T) {
	prereq.Long(t)
	playOnAMirror(t,
		mirrorEvent{name: "missing address", play: (*mirrorRig).loseAddress, restarts: "db", victim: 2},
		mirrorEvent{name: "boot without the address", play: (*mirrorRig).bootWithoutAddress, restarts: "web db", victim: 2},
	)
}

func TestMirrorBoot(t *testing.T) {
	prereq.Long(t)
	playOnAMirror(t,
		mirrorEvent{name: "without the volume", play: (*mirrorRig).bootWithoutVolume, restarts: "web", victim: 1},
		mirrorEvent{name: "reboots by hand", play: (*mirrorRig).rebootByHand},
	)
}

func TestMirrorOfTenDisks(t *testing.T) {
	prereq.Long(t)
	playOnAMirror(t).continueTenMirrors(t)
}

func pulledCord(outageTimeout int) mirrorEvent {
	return mirrorEvent{name: fmt.Sprint("cord ", outageTimeout), restarts: "db", victim: 2, play: func(r *mirrorRig, t *testing.T) {
		r.outlive(t, outageTimeout, func() { r.pullCordOf(t, r.host2) })
	}}
}

func hungHost(outageTimeout int) mirrorEvent {
	return mirrorEvent{name: fmt.Sprint("hung host ", outageTimeout), restarts: "db", victim: 2, play: func(r *mirrorRig, t *testing.T) {
		r.outlive(t, outageTimeout, func() { r.hang(t, r.host2) })
	}}
}

func staleHost(name string, play func(*mirrorRig, *testing.T)) mirrorEvent {
	return mirrorEvent{name: "stale host " + name, play: play, restarts: "web db", victim: anyHost}
}

func (r *mirrorRig) pullCordOf(t testing.TB, h *Host) {
	h.SetSwitch(Switch{Mute: true})
	r.switchOff(t, h)
}

// hostSeconds converts a real time to that of the hosts' clocks.
func (r *mirrorRig) hostSeconds(d time.Duration) float64 {
	return d.Seconds() / float64(r.clock.slowdown)
}

var restartTime = regexp.MustCompile(`vm:db restarts (?:at about|by) (\d\d:\d\d:\d\d)`)

// outlive checks that web continues before host2 is fenced, and db only afterwards. It logs the times.
func (r *mirrorRig) outlive(t *testing.T, outageTimeout int, fault func()) {
	r.sh(t, r.host1, fmt.Sprintf("ccs --change rm outage_timeout=%d", outageTimeout))
	r.awaitOrder(t, "web", "db")
	r.both(t, "sync")
	kernel, daemon := len(r.log(r.host1, "kernel")), len(r.log(r.host1, "cmand.log"))
	fenced := func() bool { return fenceSuccess.MatchString(r.log(r.host1, "cmand.log")[daemon:]) }
	fault()
	began := time.Now()
	r.wantOn(t, r.host1, "web")
	if fenced() {
		t.Error("web has waited for the fencing")
	}
	t.Logf("web has made three writes after %.0f s; DRBD has held its I/O for %.1f s after noticing the loss",
		r.hostSeconds(time.Since(began)), suspensions(r.log(r.host1, "kernel")[kernel:]))
	announced := restartTime.FindStringSubmatch(r.sh(t, r.host1, "until clustat --check | grep 'vm:db restarts'; do sleep 1; done"))
	r.wantOn(t, r.host1, "db")
	t.Logf("db has made three writes after %.0f s, at %s; announced: %q", r.hostSeconds(time.Since(began)), strings.TrimSpace(r.sh(t, r.host1, "date +%T")), announced)
	if announced == nil || !fenced() {
		t.Error("db has restarted without an announced time, or before the fencing")
	}
}

// writeAlone takes both links and the BMC from host2, and waits until web continues.
func (r *mirrorRig) writeAlone(t *testing.T) {
	r.both(t, "sync")
	hangUp(r.host2)
	r.host2.SetSwitch(Switch{Mute: true})
	r.link(t, false)
	r.check(t, r.host2.Cut(t.Context(), Public))
	r.wantOn(t, r.host1, "web")
}

func (r *mirrorRig) reconnectSwitch(t *testing.T) {
	r.check(t, r.host2.Mend(t.Context(), Public))
	r.host2.SetSwitch(Switch{})
	r.check(t, r.host2.AwaitSSH(t.Context()))
}

// wantStale checks that host2 does not start web, although DRBD there calls the replica UpToDate.
func (r *mirrorRig) wantStale(t *testing.T, written int) {
	r.continueAlone(t, r.host2)
	r.await(t, r.host2, "drbdadm dstate web | grep UpToDate/DUnknown")
	r.wantWaiting(t, r.host2, "may be old")
	if len(r.acks("web")) != written {
		t.Fatal("web has written on a stale replica")
	}
}

// endSurvivor switches host1 off, and returns the number of web's writes.
func (r *mirrorRig) endSurvivor(t *testing.T) int {
	r.switchOff(t, r.host1)
	return len(r.acks("web"))
}

func (r *mirrorRig) returnLate(t *testing.T, withCable bool) {
	r.writeAlone(t)
	written := r.endSurvivor(t)
	r.link(t, withCable)
	r.reconnectSwitch(t)
	r.awaitAlarm(t, r.host2, "ran the cluster more recently")
	r.wantStale(t, written)
}

const bothReady = "test $(clustat | grep -c 'Online.*rgmanager') = 2"

func (r *mirrorRig) returnEarly(t *testing.T) {
	r.writeAlone(t)
	r.reconnectSwitch(t)
	r.await(t, r.host2, bothReady)
	r.wantOn(t, r.host2, "db")
	written := r.endSurvivor(t)
	r.continueAlone(t, r.host2)
	r.wantWaiting(t, r.host2, `\(may be old\|is outdated\)`) // host1 may have had the time to outdate the replica
	if len(r.acks("web")) != written {
		t.Fatal("web has written on a stale replica")
	}
}

func (r *mirrorRig) returnEarlyWithCable(t *testing.T) {
	r.writeAlone(t)
	r.sh(t, r.host1, "drbdadm pause-sync web")
	r.link(t, true)
	r.reconnectSwitch(t)
	r.await(t, r.host2, bothReady+" && drbdadm cstate web | grep PausedSyncT")
	written := r.endSurvivor(t)
	r.continueAlone(t, r.host2)
	r.awaitAlarm(t, r.host2, "vm:web waits for its newest data.*incomplete")
	r.await(t, r.host2, "clustat --json -s vm:web | grep retrying")
	if len(r.acks("web")) != written {
		t.Fatal("web has written on a stale replica")
	}
}

// standStill also stops the clocks of host2, so that nothing there shows how long it was away.
func (r *mirrorRig) standStill(t *testing.T) {
	r.both(t, "sync")
	r.check(t, r.host2.StandStill(true))
	began := time.Now()
	r.wantOn(t, r.host1, "web")
	r.sleep(15*time.Second - time.Since(began)/time.Duration(r.clock.slowdown))
	written := r.endSurvivor(t)
	r.check(t, r.host2.StandStill(false))
	t.Logf("host2 has stood still for %.0f s", r.hostSeconds(time.Since(began)))
	r.awaitAlarm(t, r.host2, "ran the cluster more recently")
	r.wantStale(t, written)
	r.switchOff(t, r.host2) // its clock is right again after a boot
}

// stageReleases copies cmand of this release and of the previous one to /srv on both hosts.
func (r *mirrorRig) stageReleases(t *testing.T) {
	for name, path := range map[string]string{"older": previousCmand(t), "newer": "../../../bin/cmand"} {
		program, err := os.ReadFile(path)
		r.check(t, errors.Join(err, r.host1.WriteFile("/srv/"+name, string(program), 0o755), r.host2.WriteFile("/srv/"+name, string(program), 0o755)))
	}
}

func installCmand(release string) string {
	return "cp /srv/" + release + " /usr/sbin/cmand.new; mv /usr/sbin/cmand.new /usr/sbin/cmand; sync; "
}

// returnRolledBack disables web, so that host1 does not outdate the replica of host2.
func (r *mirrorRig) returnRolledBack(t *testing.T) {
	r.stageReleases(t)
	r.writeAlone(t)
	r.sh(t, r.host1, "clusvcadm -d vm:web")
	r.reconnectSwitch(t)
	r.await(t, r.host2, bothReady)
	r.sh(t, r.host2, installCmand("older")+killDaemon)
	r.await(t, r.host2, bothReady)
	written := r.endSurvivor(t)
	r.continueAlone(t, r.host2)
	r.await(t, r.host2, "drbdadm dstate web | grep UpToDate/DUnknown")
	r.sh(t, r.host2, "fails . clusvcadm -e vm:web; fails . drbdadm primary web")
	r.awaitAlarm(t, r.host2, "vm:web waits for its newest data.*may be old")
	if len(r.acks("web")) != written {
		t.Fatal("web has written on a stale replica")
	}
	r.sh(t, r.host2, installCmand("newer"))
	r.switchOff(t, r.host2)
	r.repair(t)
	r.await(t, r.host1, "clustat -s vm:web | grep started || clusvcadm -e vm:web")
}

func (r *mirrorRig) loseWitnessAndCord(t *testing.T) {
	server := r.Hosts[2]
	r.both(t, "sync")
	r.check(t, server.init.Process.Signal(syscall.SIGSTOP))
	r.pullCordOf(t, r.host2)
	r.awaitAlarm(t, r.host1, "vm:web cannot use its disk: DRBD resource web has suspended I/O on host1.*continues when")
	written := len(r.acks("web"))
	r.sleep(40 * time.Second)
	if len(r.acks("web")) != written {
		t.Error("web has written without the witness")
	}
	r.check(t, server.init.Process.Signal(syscall.SIGCONT))
	r.wantOn(t, r.host1, "web")
	r.host2.SetSwitch(Switch{}) // its BMC now says that it is off
	r.wantOn(t, r.host1, "db")
}

// halt shuts a host down, and switches it off.
func (r *mirrorRig) halt(t *testing.T, h *Host) {
	r.sh(t, h, "reboot")
	r.awaitSignal(t, h, "halted")
	r.switchOff(t, h)
}

func (r *mirrorRig) stayAlone(t *testing.T) {
	r.halt(t, r.host2)
	hangUp(r.host1)
	r.check(t, r.host1.Cut(t.Context(), Public))
	r.sleep(time.Minute)
	r.check(t, r.host1.Mend(t.Context(), Public))
	r.wantOn(t, r.host1, "web", "db")
	r.switchOff(t, r.Hosts[2])
	r.sleep(45 * time.Second)
	r.switchOn(t, r.Hosts[2])
	r.await(t, r.host1, `date >/srv/witness/probe && rm /srv/witness/probe && clustat --json | grep '"voting": true'`)
	r.wantOn(t, r.host1, "web", "db")
}

func (r *mirrorRig) cableAddress() string { return r.host1.Address(Cluster) + "/24 dev eth1" }

func (r *mirrorRig) loseAddress(t *testing.T) {
	r.both(t, "sync")
	r.switchOff(t, r.host2)
	r.sh(t, r.host1, "ip addr del "+r.cableAddress())
	r.wantOn(t, r.host1, "web", "db")
	r.await(t, r.host1, "test $(grep -c StandAlone /proc/drbd) = 2")
	r.sh(t, r.host1, "clusvcadm -R vm:db")
	r.wantOn(t, r.host1, "db")
	r.sh(t, r.host1, "ip addr add "+r.cableAddress())
}

func (r *mirrorRig) bootWithoutAddress(t *testing.T) {
	r.both(t, "sync")
	r.switchOff(t, r.host2)
	r.wantOn(t, r.host1, "web", "db")
	r.sh(t, r.host1, "touch /var/log/no-carrier; sync")
	r.switchOff(t, r.pair...)
	r.switchOn(t, r.host1)
	r.check(t, os.Remove(filepath.Join(r.host1.Logs(), "no-carrier")))
	r.wantOn(t, r.host1, "web", "db")
	r.sh(t, r.host1, "ip addr add "+r.cableAddress())
}

// bootWithoutVolume boots host1 without the volume on which web has written alone. When the address of the cable
// arrives, DRBD connects, and calls the outdated replica of host2 UpToDate.
func (r *mirrorRig) bootWithoutVolume(t *testing.T) {
	r.cutAndContinue(t)
	r.sh(t, r.host1, "touch /var/log/no-carrier /var/log/no-volume; sync")
	written, logged := r.endSurvivor(t), len(r.log(r.host1, "cmand.log"))
	r.link(t, true)
	r.switchOn(t, r.host1)
	r.until(t, "host1 misses the volume", func() bool { return strings.Contains(r.log(r.host1, "cmand.log")[logged:], "drbdadm attach failed") })
	r.sh(t, r.host1, "rm /var/log/no-carrier /var/log/no-volume; ip addr add "+r.cableAddress())
	r.await(t, r.host2, "drbdadm dstate web | grep UpToDate/Diskless && "+bothReady)
	r.sleep(10 * time.Second) // for the report of the replicas
	t.Log(r.sh(t, r.host2, "clusvcadm -d vm:web; clusvcadm -e vm:web -m "+r.host2.FQDN()+" || true"))
	r.sleep(5 * time.Second)
	if len(r.acks("web")) != written {
		t.Fatal("web has written on a stale replica")
	}
	r.sh(t, r.host2, `grep 'Failed to start vm:web.*has no disk; run drbdadm attach web there' /var/log/cmand.log; clustat --json -s vm:web | grep '"good_copies": 0'`)
	r.awaitAlarm(t, r.host2, "vm:web waits for its newest data.*the other node has no disk.*drbdadm primary --force web.*loses")
	r.sh(t, r.host1, "lvchange -ay vms/web") // cmand attaches it
	r.await(t, r.host1, "drbdadm dstate web | grep UpToDate/UpToDate")
	r.await(t, r.host1, "clustat -s vm:web | grep started || clusvcadm -e vm:web")
}

// rebootByHand reboots host1 as soon as host2 has rejoined. A pause prolongs the resynchronization.
func (r *mirrorRig) rebootByHand(t *testing.T) {
	r.halt(t, r.host2)
	r.wantOn(t, r.host1, "web", "db")
	r.sh(t, r.host1, "drbdadm pause-sync web")
	r.switchOn(t, r.host2)
	r.sh(t, r.host1, "until "+bothReady+"; do sleep 0.5; done; reboot")
	r.await(t, r.host1, "clustat --json -s vm:web | grep 'DRBD resource web is resynchronizing'")
	r.awaitAlarm(t, r.host2, "the shutdown of host1.* waits for that")
	r.sleep(40 * time.Second)
	r.wantOn(t, r.host1, "web")
	r.sh(t, r.host1, "drbdadm resume-sync web")
	r.awaitSignal(t, r.host1, "halted")
	r.switchOff(t, r.host1)
	r.wantOn(t, r.host2, "web", "db")
}

// continueTenMirrors runs a guest with ten disks. One has a name in /dev, and its file is not from ccs.
func (r *mirrorRig) continueTenMirrors(t *testing.T) {
	const named = "/dev/drbd_named"
	r.sh(t, r.host1, "clusvcadm -d vm:web; clusvcadm -d vm:db")
	first, disks := r.addMirror(t, "many"), ""
	for i := range 9 {
		path := r.addMirror(t, fmt.Sprint("disk", i))
		if i == 0 { // the hosts have no udev
			r.both(t, fmt.Sprintf(`sed -i '1d; s,device minor,device %s minor,' /etc/drbd.d/disk0.res; ln -s %s %[1]s`, named, path))
			path = named
		}
		disks += fmt.Sprintf(`<disk type="block"><driver type="raw" cache="none"/><source dev="%s"/><target dev="vd%c"/></disk>`, path, 'a'+i)
	}
	r.addDefinedGuest(t, r.host1, "many", first, strings.Replace(counterXML("many", first, false), "</devices>", disks+"</devices>", 1))
	const protected = ` && test $(clustat --json -s vm:many | grep -c '"good_copies": 2') = 10`
	r.await(t, r.host1, bothReady+protected)
	r.sh(t, r.host2, "drbdadm down disk0; "+killDaemon) // the new cmand knows the disk only by its name
	r.await(t, r.host2, "drbdadm dstate disk0 | grep UpToDate/UpToDate && "+bothReady+protected)
	kernel := len(r.log(r.host1, "kernel"))
	r.pullCordOf(t, r.host2)
	var held []float64
	r.until(t, "ten mirrors continue", func() bool {
		held = suspensions(r.log(r.host1, "kernel")[kernel:])
		return len(held) >= 10
	})
	t.Logf("DRBD has held I/O for %.1f s after noticing the loss", held)
	r.wantOn(t, r.host1, "many")
	r.repair(t)
	r.sh(t, r.host2, "ln -s /dev/drbd$(drbdadm sh-minor disk0) "+named)
	r.await(t, r.host1, bothReady+protected)
	r.judge(t, "many")
}
