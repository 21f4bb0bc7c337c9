package lab

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/host/startguard"
	"fangnetz/internal/testing/prereq"
)

// migrationFault is what strikes one side of a migration.
type migrationFault struct{ what, side string }

var (
	shortLoss     = migrationFault{"short loss", "source"}
	hungExit      = migrationFault{"hung exit of libvirtd", "source"}
	lastingLosses = []migrationFault{{"lasting loss", "source"}, {"lasting loss", "target"}}
	powerCuts     = []migrationFault{{"power cut", "source"}, {"power cut", "target"}}
	daemonFaults  = []migrationFault{{"cmand", "source"}, {"cmand", "target"}, {"libvirtd", "source"}, {"libvirtd", "target"},
		{"SSH", "source"}, {"SSH", "target"}}
)

// terminations returns the faults that send SIGTERM to some daemons on either side.
func terminations(daemons ...string) (faults []migrationFault) {
	for _, daemon := range daemons {
		faults = append(faults, migrationFault{"SIGTERM " + daemon, "source"}, migrationFault{"SIGTERM " + daemon, "target"})
	}
	return faults
}

// mayRestart reports whether a fault can take away the only copy that may continue.
func (f migrationFault) mayRestart(at phase) bool {
	sent := slices.Index(allPhases, at) >= slices.Index(allPhases, finishOnWire)
	f.what = strings.TrimPrefix(f.what, "SIGTERM ")
	switch {
	case f.what == "lasting loss": // either node of a pair can lose
		return true
	case at == finishOnWire:
		return f != shortLoss && f != migrationFault{"cmand", "target"}
	case f.what == "power cut":
		return sent == (f.side == "target")
	}
	return at == finishArrived && f == migrationFault{"libvirtd", "target"}
}

// switchoverLab is the cluster of ccs --setup with one writer guest.
type switchoverLab struct {
	*witnessPair
	guest writer
	// source is the host from which the guest must migrate, or nil.
	source *Host
}

func newSwitchoverLab(t *testing.T, l *Lab, guest writer, edits ...string) *switchoverLab {
	if guest.qcow2 {
		newShare(t, "pair").shareLocks(t)
	}
	p := witnessPairIn(t, l)
	guest.name, guest.share, guest.ballast = "vm1", p.share, true
	guest.define(t, p.host1)
	p.guests = []writer{guest}
	p.form(t, edits...)
	p.place(t, p.host1, guest)
	return &switchoverLab{witnessPair: p, guest: guest}
}

// strikeAll strikes a migration with each fault at each phase.
func (l *switchoverLab) strikeAll(t *testing.T, phases []phase, faults ...migrationFault) {
	for _, at := range phases {
		for _, f := range faults {
			l.step(t, fmt.Sprintf("%s/%s/%s", at, f.what, f.side), func(t *testing.T) { l.strike(t, at, f) })
		}
	}
}

func (l *switchoverLab) strike(t *testing.T, at phase, f migrationFault) {
	from := l.awaitOwner(t)
	if l.source != nil && from != l.source {
		awaitScript(t, from, "clusvcadm -M vm:vm1 -m "+l.source.ClusterName())
		from = l.awaitOwner(t)
	}
	to := l.Hosts[from.number%len(l.Hosts)]
	awaitScript(t, from, "clusvcadm --dry-run -M vm:vm1 -m "+to.ClusterName())
	victim, boots, reported := map[string]*Host{"source": from, "target": to}[f.side], l.guest.checkHistory(t), l.hardStops(t, from)
	release := holdMigration(t, "vm1", from, to, at)
	struck := time.Now()
	l.inflict(t, victim, f, release)
	owner := l.awaitOwner(t) // before the repair of a lasting fault
	restarted := l.guest.checkHistory(t) > boots
	t.Logf("runs on the %s; restarted: %v; longest pause: %v", map[*Host]string{from: "source", to: "target"}[owner], restarted, l.longestPause(t, struck))
	if restarted && !f.mayRestart(at) {
		t.Error("the guest has restarted")
	}
	if restarted && l.source == nil {
		eventually(t, time.Minute, "the hard stop is reported", func() string {
			return map[bool]string{false: "it is not"}[l.hardStops(t, owner) > reported]
		})
	}
	must(t, victim.Mend(t.Context(), Cluster))
	l.bringUp(t, l.Hosts...)
	l.awaitWhole(t)
	l.wantOneCopy(t)
	// The cluster counts a guest as lost with its source, unless it has learned of the switchover.
	sourceEnded := f.what == "lasting loss" || f == powerCuts[0]
	if !restarted && (l.guest.checkHistory(t) > boots || !sourceEnded && l.hardStops(t, owner) > reported) {
		t.Error("the repair has restarted the guest, or a false hard stop is reported")
	}
}

// inflict strikes a host while an operation is held, and releases that. A daemon is started again, as systemd would.
func (l *switchoverLab) inflict(t *testing.T, victim *Host, f migrationFault, release func()) {
	struck := time.Now()
	switch f.what {
	case "short loss":
		must(t, victim.Cut(t.Context(), Cluster))
		release()
		time.Sleep(10 * time.Second)
		must(t, victim.Mend(t.Context(), Cluster))
	case "lasting loss":
		must(t, victim.Cut(t.Context(), Cluster))
		release()
		l.awaitFencing(t, struck)
	case "one of two links":
		must(t, victim.Cut(t.Context(), Cluster))
		release()
	case "power cut":
		must(t, victim.PowerOff())
		release()
		l.awaitFencing(t, struck)
	case "SSH":
		killSSH(t, victim, f.side)
		release()
	case hungExit.what:
		restartHungLibvirtd(t, victim, release)
	case "SIGTERM sshd":
		run(t, victim, "pkill", "^sshd")
		release()
		time.Sleep(2 * time.Second)
		must(t, victim.Start(t.Context(), "sshd"))
	default:
		daemon, gently := strings.CutPrefix(f.what, "SIGTERM ")
		if gently {
			terminate(victim, daemon, release)
		}
		victim.Signal(syscall.SIGKILL, Named(daemon))
		release()
		time.Sleep(2 * time.Second)
		l.guest.checkHistory(t)
		switch daemon {
		case "libvirtd":
			must(t, victim.Start(t.Context(), daemon))
		case "virtlogd":
			shell(t, victim, "setsid virtlogd </dev/null >>/var/log/virtlogd.log 2>&1 &")
		case "corosync": // cmand exits with it
			l.endUnit(t, victim)
			l.bringUp(t, victim)
		default:
			l.startUnit(t, victim)
		}
	}
}

// terminate tells a daemon to exit, and gives it a few seconds. systemd kills one that hangs after 90 s.
func terminate(h *Host, daemon string, release func()) {
	h.Signal(syscall.SIGTERM, Named(daemon))
	time.Sleep(500 * time.Millisecond)
	release()
	for end := time.Now().Add(4 * time.Second); time.Now().Before(end) && len(h.Processes(Named(daemon))) > 0; {
		time.Sleep(100 * time.Millisecond)
	}
}

// restartHungLibvirtd kills a libvirtd that has begun to cancel a migration for its exit. A stopped QEMU holds it at that
// point. A slow hook then gives a wrongly resumed copy the time to write.
func restartHungLibvirtd(t *testing.T, h *Host, release func()) {
	const hook = "/etc/libvirt/hooks/qemu.d/slow"
	shell(t, h, `mkdir -p /etc/libvirt/hooks/qemu.d; printf '#!/bin/sh\n[ $2 != reconnect ] || sleep 2\n' >`+hook+"; chmod +x "+hook)
	h.Signal(syscall.SIGSTOP, QEMU("vm1"))
	terminate(h, "libvirtd", func() {})
	h.Signal(syscall.SIGKILL, Named("libvirtd"))
	h.Signal(syscall.SIGCONT, QEMU("vm1"))
	t.Log(run(t, h, "grep", "<job ", "/run/libvirt/qemu/vm1.xml"))
	release()
	must(t, h.Start(t.Context(), "libvirtd"))
	shell(t, h, "sleep 3; rm "+hook)
}

// killSSH ends the SSH connections of a migration at one end.
func killSSH(t *testing.T, h *Host, side string) {
	if side == "target" {
		run(t, h, "pkill", "-9", "-f", "^sshd(-session)?: root")
		return
	}
	for _, p := range h.Processes(Named("cmand")) {
		if closeSSH(t, p) > 0 {
			return
		}
	}
	t.Fatal("cmand has no SSH connection")
}

// awaitFencing waits until a node has been fenced since a time.
func (l *switchoverLab) awaitFencing(t *testing.T, since time.Time) {
	eventually(t, witnessDeadline, "a node is fenced", func() string {
		time.Sleep(time.Second)
		for _, h := range l.members() {
			var d struct{ History []timedEntry }
			out, _ := h.Run(t.Context(), "clustat", "--history", "--json")
			fenced := func(e timedEntry) bool { return e.What == "fence" && e.Result == "Success" && e.end().After(since) }
			if json.Unmarshal([]byte(out.Stdout), &d) == nil && slices.ContainsFunc(d.History, fenced) {
				return ""
			}
		}
		return "none is"
	})
}

func (l *switchoverLab) members() []*Host {
	return slices.DeleteFunc(slices.Clone(l.Hosts), func(h *Host) bool { return len(h.Processes(Named("cmand"))) == 0 })
}

// awaitOwner waits until the guest writes on a host that reports it as started, and has no migration. The test fails as
// soon as two copies write, or the VM is failed.
func (l *switchoverLab) awaitOwner(t *testing.T) (owner *Host) {
	t.Helper()
	eventually(t, witnessDeadline, "the guest runs, and the cluster knows where", func() string {
		for _, h := range l.members() {
			if st := clustat(t, h); st != nil && strings.HasPrefix(st.service("vm:vm1"), "failed") {
				t.Fatalf("%s reports that the VM is failed", h.Name)
			}
		}
		owner = l.Host(l.guest.awaitWrite(t, witnessDeadline, time.Now(), nil).host)
		if l.guest.checkHistory(t); t.Failed() {
			t.FailNow()
		}
		if st := clustat(t, owner); st == nil || st.service("vm:vm1") != "started "+owner.ClusterName() {
			return fmt.Sprintf("%s reports %+v", owner.Name, st)
		}
		return map[bool]string{true: "it is migrating"}[!strings.Contains(try(t, owner, "virsh", "domjobinfo", "vm1").Stdout, "None")]
	})
	return owner
}

// wantOneCopy waits until no paused copy is left. Its end must not have taken the image from the running one.
func (l *switchoverLab) wantOneCopy(t *testing.T) {
	t.Helper()
	owner := l.awaitOwner(t)
	eventually(t, vmDeadline, "one QEMU is left", func() string {
		for _, h := range l.Hosts {
			if h != owner && len(h.Processes(QEMU("vm1"))) > 0 {
				return h.Name + " has another"
			}
		}
		return ""
	})
	disks := strings.Fields(run(t, owner, "virsh", "domblklist", "vm1"))
	info, err := os.Stat(owner.Path(disks[len(disks)-1]))
	if must(t, err); info.Sys().(*syscall.Stat_t).Uid == 0 {
		t.Error("the image of the running guest belongs to root")
	}
}

// hardStops returns the time of the guest's latest hard stop that a host has stored, or 0.
func (l *switchoverLab) hardStops(t *testing.T, h *Host) (latest int64) {
	var ledger struct {
		Stops []struct {
			Service string
			Noticed int64
		}
	}
	text, _ := h.ReadFile("/var/lib/cmand/hard-stops.json")
	must(t, json.Unmarshal([]byte(text), &ledger))
	for _, s := range ledger.Stops {
		if s.Service == "vm:vm1" {
			latest = max(latest, s.Noticed)
		}
	}
	return latest
}

func (l *switchoverLab) longestPause(t *testing.T, since time.Time) (longest time.Duration) {
	for _, a := range l.guest.arrivals(t) {
		if a.at.After(since) {
			longest, since = max(longest, a.at.Sub(since)), a.at
		}
	}
	return longest.Round(time.Second)
}

// TestSwitchover loses the reply to the finish call. It also restarts libvirtd at the worst moment of a migration and of
// a disk move.
func TestSwitchover(t *testing.T) {
	l := newSwitchoverLab(t, rack(t, 2, programs(t)...), writer{mirrored: true})
	l.strikeAll(t, []phase{resumed}, migrationFault{"cmand", "source"}, shortLoss, hungExit)
	l.strikeSteps(t, diskMove, []operationStep{unseenPivot}, "libvirtd")
}

func TestSwitchoverTerminations(t *testing.T) {
	prereq.Long(t)
	newSwitchoverLab(t, rack(t, 2, programs(t)...), writer{}).strikeAll(t, allPhases, terminations("libvirtd", "cmand", "sshd", "virtlogd")...)
}

func TestSwitchoverWithoutCorosync(t *testing.T) {
	prereq.Long(t)
	newSwitchoverLab(t, rack(t, 2, programs(t)...), writer{}).strikeAll(t, allPhases, terminations("corosync")...)
}

// TestSwitchoverResumedCopy resumes the source's copy while neither cmand nor its hook can prevent that.
func TestSwitchoverResumedCopy(t *testing.T) {
	prereq.Long(t)
	l := newSwitchoverLab(t, rack(t, 2, programs(t)...), writer{})
	release := holdMigration(t, "vm1", l.host1, l.host2, afterReply)
	l.host1.Signal(syscall.SIGKILL, Named("libvirtd"))
	l.host1.Signal(syscall.SIGKILL, Named("cmand"))
	release()
	shell(t, l.host1, "rm "+startguard.RestartHookFile+"; sed -i s/perform3_done/confirm3_cancelled/ /run/libvirt/qemu/vm1.xml; /etc/rc.boot libvirtd")
	l.guest.awaitWrite(t, time.Minute, time.Now().Add(-time.Second), l.host1)
	l.startUnit(t, l.host1)
	awaitScript(t, l.host1, "! pgrep -f '[g]uest=vm1,'")
	l.awaitGuests(t, l.host2, l.guest)
	l.wantDamage(t, l.host1, "vm1", "its copy on host1.* ran again")
}

// wantDamage expects an alarm that outlasts a restart of the cmand that has raised it, and dismisses it.
func (p *witnessPair) wantDamage(t *testing.T, by *Host, vm, pattern string) {
	t.Helper()
	alarm := "the data of vm:" + vm + " may be damaged.*" + pattern
	awaitMatch(t, p.peer(by), alarm, "clustat", "--check")
	p.killCmand(t, by)
	time.Sleep(15 * time.Second)
	awaitMatch(t, by, alarm, "clustat", "--check")
	wantFailure(t, p.peer(by), "cmand record dismiss "+vm, "no report")
	run(t, by, "cmand", "record", "dismiss", vm)
	awaitScript(t, p.peer(by), "! clustat --check | grep 'data of vm:"+vm+"'")
}
