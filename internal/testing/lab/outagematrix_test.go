package lab

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

const guestWatchdog = "<watchdog model='ib700' action='pause'/>"

// expireWatchdog arms the watchdog device of a guest with a timeout of 0 s.
func expireWatchdog(t *testing.T, h *Host, w writer) time.Time {
	run(t, h, "virsh", "qemu-monitor-command", w.name, "--hmp", "o /b 0x443 15")
	return time.Now()
}

func killQEMU(t *testing.T, h *Host, w writer) time.Time {
	t.Helper()
	if h.Signal(syscall.SIGKILL, QEMU(w.name)) != 1 {
		t.Fatalf("%s has no QEMU on %s", w.name, h.Name)
	}
	return time.Now()
}

// staysSilent requires that a guest does not write from since until the given time has passed.
func (w writer) staysSilent(t *testing.T, since time.Time, d time.Duration) {
	t.Helper()
	time.Sleep(time.Until(since.Add(d)))
	if i := slices.IndexFunc(w.arrivals(t), func(a arrival) bool { return a.at.After(since) }); i >= 0 {
		t.Errorf("%s has written: %+v", w.name, w.arrivals(t)[i])
	}
}

// restarted requires that a guest that has booted once writes again, and returns when it first did.
func (w writer) restarted(t *testing.T, limit time.Duration, since time.Time, h *Host) time.Time {
	t.Helper()
	a := w.awaitWrite(t, limit, since, h)
	if a.boot != 2 {
		t.Errorf("%s has booted %d times; want 2", w.name, a.boot)
	}
	return a.at
}

// survives gives a guest the same storage fault on all nodes. The owner is the last to recover.
func (l *outageLab) survives(t *testing.T, w writer, mode storageMode, outage time.Duration) {
	l.enable(t, w)
	failed := w.share.set(t, mode, l.Hosts...)
	l.awaitIncident(t, w, "is impaired")
	time.Sleep(time.Until(failed.Add(outage)))
	w.share.set(t, storageOK, l.Hosts[1:]...)
	time.Sleep(5 * time.Second)
	w.continues(t, w.share.set(t, storageOK, l.host1), l.host1)
	l.awaitIncident(t, w, "")
}

// TestFaultMatrixDefaults has no optional reaction configured, so nothing may be destroyed or fenced.
func TestFaultMatrixDefaults(t *testing.T) {
	prereq.Long(t)
	l, began := newOutageLab(t, 3), time.Now()
	g := map[string]writer{}
	for _, name := range []string{"errors", "full", "hung", "allhung", "frozen", "suspended"} {
		g[name] = l.guest(t, writer{name: name})
	}
	for _, name := range []string{"late", "stopped"} {
		g[name] = l.guest(t, writer{name: name}, `autostart="1"`)
		g[name].share.set(t, storageAbsent, l.Hosts...)
	}
	program := l.guest(t, writer{name: "program"}, `status_program="virsh domstate program | grep -q running"`)
	pool := l.guest(t, writer{name: "pool", source: "pool='images' volume='pool.img'"}, `autostart="1"`)
	good := pool.share
	killed, moved := l.guest(t, writer{name: "killed", share: good}), l.guest(t, writer{name: "moved", share: good})
	loop := l.guest(t, writer{name: "loop", share: good, powersOff: true})
	dog := l.guest(t, writer{name: "dog", share: good, devices: guestWatchdog})
	stopping := l.guest(t, writer{name: "stopping"})
	uplink := l.networked(t, "uplink")
	for _, h := range l.Hosts {
		shell(t, h, "virsh pool-define-as images dir --target "+sharePath(good.name)+" && virsh pool-autostart images")
	}
	l.form(t, "")
	concurrently(t, map[string]func(*testing.T){
		"late storage":  func(t *testing.T) { l.startsLate(t, g["late"], 70*time.Second) },
		"inactive pool": func(t *testing.T) { pool.continues(t, began, nil) },
		"I/O errors": func(t *testing.T) {
			l.pausesAndResumes(t, g["errors"], storageFailing, "paused, I/O error", time.Minute)
		},
		"full storage":                    func(t *testing.T) { l.pausesAndResumes(t, g["full"], storageFull, "is full", time.Minute) },
		"status_program during an outage": func(t *testing.T) { l.survives(t, program, storageFailing, time.Minute) },
		"hang on all nodes":               func(t *testing.T) { l.survives(t, g["allhung"], storageHung, time.Minute) },
		"hang on the owner":               func(t *testing.T) { l.containsHang(t, g["hung"], killed, moved) },
		"hang during a shutdown": func(t *testing.T) {
			l.enable(t, stopping)
			hang := time.AfterFunc(1500*time.Millisecond, func() { stopping.share.set(t, storageHung, l.host1) })
			defer hang.Stop()
			if out := try(t, l.host1, "clusvcadm", "-r", "vm:stopping"); out.Exit == 0 {
				t.Errorf("the relocation was not refused: %s", out.Stdout)
			}
			l.awaitIncident(t, stopping, "is impaired")
			stopping.continues(t, stopping.share.set(t, storageOK, l.host1), l.host1)
		},
		"crash loop": func(t *testing.T) { l.dampsCrashLoop(t, loop) },
		"lost uplink": func(t *testing.T) {
			l.enable(t, uplink)
			lost := setUplink(t, uplink, "down", l.host1)
			measured(t, "fault to incident", lost, l.awaitIncident(t, uplink, "has no carrier"))
			time.Sleep(40 * time.Second)
			uplink.continues(t, setUplink(t, uplink, "up", l.host1), l.host1)
			l.awaitIncident(t, uplink, "")
		},
		"watchdog": func(t *testing.T) {
			l.enable(t, dog)
			expired := expireWatchdog(t, l.host1, dog)
			measured(t, "fault to incident", expired, l.awaitIncident(t, dog, "paused, watchdog"))
			dog.staysSilent(t, time.Now(), time.Minute)
		},
		"a stopped VM stays off": func(t *testing.T) {
			l.awaitIncident(t, g["stopped"], "is down")
			eventually(t, time.Minute, "the stop is accepted", func() string {
				if out := try(t, l.host2, "clusvcadm", "-s", "vm:stopped"); out.Exit != 0 { // an attempt is in progress
					return out.Stdout
				}
				return ""
			})
			g["stopped"].staysSilent(t, g["stopped"].share.set(t, storageOK, l.Hosts...), time.Minute)
		},
		"a frozen VM stays paused":    func(t *testing.T) { l.leavesAlone(t, g["frozen"], "clusvcadm", "-Z", "vm:frozen") },
		"a suspended VM stays paused": func(t *testing.T) { l.leavesAlone(t, g["suspended"], "virsh", "suspend", "suspended") },
	})
	t.Run("QEMU dies while libvirtd hangs", func(t *testing.T) {
		w := g["errors"]
		l.host1.Signal(syscall.SIGSTOP, Named("libvirtd"))
		died := killQEMU(t, l.host1, w)
		measured(t, "fault to incident", died, l.awaitIncident(t, w, "the QEMU process has ended"))
		l.host1.Signal(syscall.SIGCONT, Named("libvirtd"))
		w.restarted(t, time.Minute, died, nil)
		g["full"].continues(t, time.Now(), l.host1)
	})
	l.notFenced(t, began)
}

// containsHang requires that the node of a VM on hung storage still restarts and migrates others.
func (l *outageLab) containsHang(t *testing.T, hung, killed, moved writer) {
	l.enable(t, hung, killed, moved)
	failed := hung.share.set(t, storageHung, l.host1)
	if out := try(t, l.host1, "clusvcadm", "-r", "vm:"+hung.name); out.Exit == 0 { // before any periodic probe has noticed
		t.Errorf("the relocation was not refused: %s", out.Stdout)
	}
	l.awaitIncident(t, hung, "is impaired")
	measured(t, "relocation refused", failed, time.Now())
	died := killQEMU(t, l.host1, killed)
	measured(t, "QEMU killed to next write", died, killed.restarted(t, 30*time.Second, died, l.host1))
	run(t, l.host1, "clusvcadm", "-M", "vm:"+moved.name, "-m", l.host2.ClusterName())
	moved.continues(t, failed, l.host2)
	hung.continues(t, hung.share.set(t, storageOK, l.host1), l.host1)
	l.awaitIncident(t, hung, "")

	failed = hung.share.set(t, storageHung, l.host1)
	measured(t, "fault to incident", failed, l.awaitIncident(t, hung, "is impaired"))
	hung.continues(t, hung.share.set(t, storageOK, l.host1), l.host1)
}

func (l *outageLab) dampsCrashLoop(t *testing.T, w writer) {
	l.enable(t, w)
	first := w.arrivals(t)[0].at
	measured(t, "first boot to incident", first, l.awaitIncident(t, w, "times in a row"))
	time.Sleep(time.Until(first.Add(80 * time.Second)))
	var boots []time.Duration
	for _, a := range w.arrivals(t) {
		if a.boot > len(boots) {
			boots = append(boots, a.at.Sub(first).Round(time.Second))
		}
	}
	if t.Logf("measured: boots after %v", boots); len(boots) < 4 || len(boots) > 6 {
		t.Errorf("%d boots in 80 s; want 4 to 6", len(boots))
	}
}

// leavesAlone requires that a guest is not resumed after a command and an outage.
func (l *outageLab) leavesAlone(t *testing.T, w writer, command ...string) {
	l.enable(t, w)
	run(t, l.host1, command...)
	w.share.set(t, storageFailing, l.host1)
	time.Sleep(20 * time.Second)
	w.staysSilent(t, w.share.set(t, storageOK, l.host1), 45*time.Second)
	if state := run(t, l.host1, "virsh", "domstate", w.name); !strings.HasPrefix(state, "paused") {
		t.Errorf("%s is %s", w.name, state)
	}
}

// awaitBoot waits for the boot that follows the fencing of a host.
func (l *outageLab) awaitBoot(t *testing.T, h *Host) {
	allSucceed(t, h.PowerOn(t.Context()))
	l.equip(t, h)
}

func (l *outageLab) join(t *testing.T, h *Host) time.Time {
	allSucceed(t, h.Start(t.Context(), "cmand"))
	l.awaitMembers(t, vmDeadline, l.Hosts...)
	return time.Now()
}

// TestFaultMatrixFailover cuts the power of host1 while the other nodes have faults.
func TestFaultMatrixFailover(t *testing.T) {
	prereq.Long(t)
	const failbackDelay = 40 * time.Second
	l := newOutageLab(t, 3)
	host3 := l.Hosts[2]
	waiting := []writer{l.guest(t, writer{name: "waiting0"})}
	for i := 1; i < 5; i++ {
		waiting = append(waiting, l.guest(t, writer{name: fmt.Sprint("waiting", i), share: waiting[0].share}))
	}
	good := l.guest(t, writer{name: "well"}) // the last to be placed
	locked, returns := l.guest(t, writer{name: "locked", share: good.share}), l.guest(t, writer{name: "returns", share: good.share}, `domain="failback"`)
	hung, absent, uplink := l.guest(t, writer{name: "hung"}), l.guest(t, writer{name: "absent"}), l.networked(t, "uplink")
	l.form(t, fmt.Sprintf(`failback_delay="%.0f"`, failbackDelay.Seconds()))
	l.enable(t, l.guests...)

	absent.share.set(t, storageAbsent, l.host2)
	setUplink(t, uplink, "down", l.host2)
	time.Sleep(15 * time.Second) // an uplink has no probe before a start
	hung.share.set(t, storageHung, l.host2)
	waiting[0].share.set(t, storageHung, l.Hosts...)
	leaseEnd := time.Now().Add(90 * time.Second) // the default of NFSv4
	holdLock := func(t *testing.T, h *Host) { time.AfterFunc(time.Until(leaseEnd), locked.holdLock(t, h)) }
	holdLock(t, l.host2)
	holdLock(t, host3)
	allSucceed(t, l.host1.PowerOff())
	cut := time.Now()
	goesToHost3 := func(w writer) func(*testing.T) {
		return func(t *testing.T) {
			measured(t, "power cut to next write", cut, w.restarted(t, time.Minute, cut, host3))
		}
	}
	concurrently(t, map[string]func(*testing.T){
		"host2 lacks the disk": goesToHost3(absent), "host2 has no uplink": goesToHost3(uplink), "host2 hangs": goesToHost3(hung),
		"good storage goes first": func(t *testing.T) {
			measured(t, "power cut to next write", cut, good.restarted(t, 45*time.Second, cut, l.host2))
			for _, w := range waiting {
				l.awaitIncident(t, w, "is down")
			}
			died := killQEMU(t, l.host2, good)
			measured(t, "QEMU killed to next write", died, good.awaitWrite(t, 30*time.Second, died, l.host2).at)
			repaired := waiting[0].share.set(t, storageOK, l.Hosts...)
			for _, w := range waiting {
				measured(t, "repair to next write", repaired, w.restarted(t, time.Minute, repaired, nil))
			}
		},
		"image lock of the dead node": func(t *testing.T) {
			l.awaitIncident(t, locked, `Failed to get "write" lock`)
			locked.staysSilent(t, cut, leaseEnd.Sub(cut)-time.Second)
			measured(t, "end of the lease to next write", leaseEnd, locked.restarted(t, 36*time.Second, cut, nil))
		},
		"failback_delay": func(t *testing.T) {
			returns.restarted(t, time.Minute, cut, l.host2)
			l.awaitBoot(t, l.host1)
			holdLock(t, l.host1)
			joined := l.join(t, l.host1)
			back := returns.awaitWrite(t, failbackDelay+time.Minute, cut, l.host1).at
			if measured(t, "join to failback", joined, back); back.Sub(joined) < failbackDelay-5*time.Second {
				t.Error("the VM has failed back too early")
			}
		},
	})
}

// TestFaultMatrixTimeout moves VMs only if their owner alone has the fault.
func TestFaultMatrixTimeout(t *testing.T) {
	prereq.Long(t)
	const timeout, outage = time.Minute, 95 * time.Second
	l, began := newOutageLab(t, 3), time.Now()
	g := map[string]writer{}
	for _, name := range []string{"errors", "allerrors", "allhung", "hung", "full"} {
		g[name] = l.guest(t, writer{name: name})
	}
	uplink, allUplinks := l.networked(t, "uplink"), l.networked(t, "alllinks")
	dog := l.guest(t, writer{name: "dog", devices: guestWatchdog})
	l.form(t, `fault_timeout="60"`)
	notEarly := func(t *testing.T, failed, recovered time.Time) {
		if measured(t, "fault to recovery", failed, recovered); recovered.Sub(failed) < timeout-time.Second {
			t.Error("the recovery came before fault_timeout")
		}
	}
	concurrently(t, map[string]func(*testing.T){
		"I/O errors on the owner": func(t *testing.T) {
			l.enable(t, g["errors"])
			failed := g["errors"].share.set(t, storageFailing, l.host1)
			notEarly(t, failed, g["errors"].restarted(t, outage, failed, l.host2))
			l.awaitIncident(t, g["errors"], "")
		},
		"lost uplink on the owner": func(t *testing.T) {
			l.enable(t, uplink)
			lost := setUplink(t, uplink, "down", l.host1)
			uplink.awaitWrite(t, outage, lost, l.host2)
			notEarly(t, lost, uplink.continues(t, lost, l.host2))
		},
		"watchdog": func(t *testing.T) {
			l.enable(t, dog)
			expired := expireWatchdog(t, l.host1, dog)
			notEarly(t, expired, dog.restarted(t, outage, l.awaitIncident(t, dog, "watchdog"), nil))
		},
		"hang without fault_fencing": func(t *testing.T) { l.pausesAndResumes(t, g["hung"], storageHung, "is impaired", outage) },
		"full storage":               func(t *testing.T) { l.pausesAndResumes(t, g["full"], storageFull, "is full", outage) },
		"I/O errors on all nodes":    func(t *testing.T) { l.survives(t, g["allerrors"], storageFailing, outage) },
		"hang on all nodes":          func(t *testing.T) { l.survives(t, g["allhung"], storageHung, outage) },
		"lost uplink on all nodes": func(t *testing.T) {
			l.enable(t, allUplinks)
			setUplink(t, allUplinks, "down", l.Hosts...)
			l.awaitIncident(t, allUplinks, "has no carrier")
			time.Sleep(outage)
			allUplinks.continues(t, setUplink(t, allUplinks, "up", l.Hosts...), l.host1)
		},
	})
	l.notFenced(t, began)
}

// TestFaultMatrixFencing uses the shortest fault_timeout, 20 s.
func TestFaultMatrixFencing(t *testing.T) {
	prereq.Long(t)
	l, began := newOutageLab(t, 3), time.Now()
	hung, good := l.guest(t, writer{name: "hung"}), l.guest(t, writer{name: "good"})
	l.form(t, `fault_timeout="20" fault_fencing="1"`)
	l.enable(t, good)
	t.Run("hang on all nodes", func(t *testing.T) {
		l.survives(t, hung, storageHung, time.Minute)
		l.notFenced(t, began)
	})
	t.Run("unkillable QEMU", func(t *testing.T) {
		failed := hung.share.set(t, storageStuck, l.host1)
		measured(t, "fault to next write", failed, hung.restarted(t, 2*time.Minute, failed, l.host2))
		measured(t, "fault to migration of the healthy VM", failed, good.continues(t, failed, l.host2))
		l.onlyFenced(t, l.host1, failed)
		hung.share.set(t, storageOK, l.host1)
		l.awaitBoot(t, l.host1)
		l.join(t, l.host1)
	})
	t.Run("virsh destroy blocks libvirtd", func(t *testing.T) {
		failed := hung.share.set(t, storageHung, l.host2)
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		if _, err := l.host2.Run(ctx, "virsh", "destroy", hung.name); err == nil {
			t.Fatal("libvirtd has not blocked")
		}
		died := killQEMU(t, l.host2, good)
		measured(t, "fault to next write", failed, hung.awaitWrite(t, 3*time.Minute, died, l.host1).at)
		good.restarted(t, time.Minute, died, l.host1)
		l.onlyFenced(t, l.host2, failed)
	})
}

func (l *outageLab) onlyFenced(t *testing.T, victim *Host, since time.Time) {
	t.Helper()
	var off []string
	for _, e := range l.PowerEvents(since) {
		if e.Asked == "set power 0" {
			off = append(off, e.Host)
		}
	}
	if !slices.Equal(off, []string{victim.Name}) {
		t.Errorf("switched off: %v; want %s", off, victim.Name)
	}
}
