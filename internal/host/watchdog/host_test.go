package watchdog

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// scenarios run as process 1 of a host; see play.
var scenarios = map[string]func(h *host){
	"unkillable": func(h *host) {
		c := feedingClient(h.socket, "watchdog unkillable")
		h.qemu("vm1")
		c.Feed()
		h.note("fed")
		select {}
	},
	"killed": func(h *host) {
		c := feedingClient(h.socket, "watchdog")
		vm, other := h.qemu("vm1"), h.qemu("other")
		for end := time.Now().Add(2 * testTimeout); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
			c.Feed()
			h.note("fed")
			if h.gone(vm) {
				h.fail("a machine of a node that is well has ended")
			}
		}
		h.await("the machine is killed", func() bool { return h.gone(vm) })
		h.note("killed")
		h.lives(other, "a machine that is not ours", testTimeout)
		late := h.qemu("vm1")
		h.await("the late machine is killed", func() bool { return h.gone(late) })
		h.lives(other, "a machine that is not ours", testTimeout)
	},
	"stopped": func(h *host) {
		feeder := h.feeder()
		h.await("a watchdog listens", func() bool { return h.watchdog() != 0 })
		vm := h.qemu("vm1")
		h.lives(vm, "the machine", testTimeout)
		h.note("stopped")
		h.signal(feeder, unix.SIGSTOP)
		h.await("the machine is killed", func() bool { return h.gone(vm) })
		h.note("killed")
		h.signal(feeder, unix.SIGCONT)
		h.await("cmand is well again", func() bool {
			vm = h.qemu("vm1")
			time.Sleep(3 * testTimeout / 10) // it would have been killed by then
			return !h.gone(vm)
		})
		h.lives(vm, "the machine", 2*testTimeout)
	},
	"stopped for good": func(h *host) {
		h.start("watchdog unkillable", "watchdog", h.socket)
		h.await("a watchdog listens", func() bool { return h.watchdog() != 0 })
		feeder := h.feeder()
		h.lives(h.qemu("vm1"), "the machine", testTimeout)
		h.note("stopped")
		h.signal(feeder, unix.SIGSTOP)
		select {}
	},
	"taken over": func(h *host) {
		feeder := h.feeder()
		h.await("a watchdog listens", func() bool { return h.watchdog() != 0 })
		watchdog := h.watchdog()
		vm := h.qemu("vm1")
		h.lives(vm, "the machine", testTimeout)
		h.signal(feeder, unix.SIGKILL)
		h.await("cmand has ended", func() bool { return h.gone(feeder) })
		h.feeder()
		h.lives(vm, "the machine", 2*testTimeout)
		if now := h.watchdog(); now != watchdog {
			h.fail("process %d listens, was %d", now, watchdog)
		}
		h.signal(watchdog, unix.SIGKILL)
		h.await("another watchdog listens", func() bool { now := h.watchdog(); return now != 0 && now != watchdog })
		h.lives(vm, "the machine", 2*testTimeout)
	},
	"asleep": func(h *host) {
		c := feedingClient(h.socket, "watchdog")
		vm := h.qemu("vm1")
		feed := func(during time.Duration) {
			for end := time.Now().Add(during); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
				c.Feed()
				if h.gone(vm) {
					h.fail("a machine of a node that is well has ended")
				}
			}
		}
		feed(testTimeout)
		h.signal(h.watchdog(), unix.SIGSTOP)
		feed(2*testTimeout + lateTime)
		h.signal(h.watchdog(), unix.SIGCONT)
		feed(2 * testTimeout)
	},
}

func (h *host) signal(pid int, s unix.Signal) {
	if err := unix.Kill(pid, s); err != nil {
		h.fail("cannot send %v to %d: %v", s, pid, err)
	}
}

func TestUnkillableMachineEndsItsHost(t *testing.T) {
	t.Parallel()
	o := play(t, "unkillable")
	o.rebooted(t)
	o.atLeast(t, "fed", o.ended, testTimeout)
}

func TestMachinesAreKilledWithoutFood(t *testing.T) {
	t.Parallel()
	o := play(t, "killed")
	o.endured(t)
	o.atLeast(t, "fed", o.notes["killed"], testTimeout/2)
}

func TestStuckCmandCostsItsMachines(t *testing.T) {
	t.Parallel()
	o := play(t, "stopped")
	o.endured(t)
	o.atLeast(t, "stopped", o.notes["killed"], testTimeout/2-100*time.Millisecond)
}

func TestStuckCmandWithUnkillableMachineCostsItsHost(t *testing.T) {
	t.Parallel()
	o := play(t, "stopped for good")
	o.rebooted(t)
	o.atLeast(t, "stopped", o.ended, testTimeout-100*time.Millisecond)
}

func TestKilledCmandAndKilledWatchdogCostNothing(t *testing.T) {
	t.Parallel()
	play(t, "taken over").endured(t)
}

func TestSleepOfTheWatchdogIsNoHunger(t *testing.T) {
	t.Parallel()
	play(t, "asleep").endured(t)
}
