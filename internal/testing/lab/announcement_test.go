package lab

import (
	"regexp"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

var announcement = regexp.MustCompile(`fault_\w+ will (switch the guest off|reset).*? at (\d\d:\d\d:\d\d) .*?to prevent that, run (clusvcadm --freeze vm:\w+)`)

// awaitAnnouncement returns what clustat --check says about the remedy of a fault.
func awaitAnnouncement(t *testing.T, h *Host, what string) (at time.Time, command string) {
	t.Helper()
	awaitMatch(t, h, "will "+what+".* at .*to prevent that", "clustat", "--check")
	found := announcement.FindStringSubmatch(try(t, h, "clustat", "--check").Stdout)
	t.Log(found[0])
	at, err := time.ParseInLocation(time.DateTime, time.Now().Format(time.DateOnly+" ")+found[2], time.Local)
	if must(t, err); time.Since(at) > time.Hour {
		at = at.AddDate(0, 0, 1)
	}
	return at, found[3]
}

// wantEndAt waits until a host no longer has the QEMU of a guest, and compares the time with the announced one.
func wantEndAt(t *testing.T, h *Host, name string, announced time.Time) {
	t.Helper()
	qemu := h.Processes(QEMU(name))
	eventually(t, witnessDeadline, "the guest has ended", func() string {
		if now := h.Processes(QEMU(name)); len(now) > 0 && now[0] == qemu[0] {
			return "it runs"
		}
		return ""
	})
	late := time.Since(announced)
	if t.Logf("%s has ended %v after the announced time", name, late); late < -time.Second || late > 10*time.Second {
		t.Error("that is not the announced time")
	}
}

// TestAnnouncedRemedies checks I38. Each fault is first answered with the command of the alarm, and then left to its remedy.
func TestAnnouncedRemedies(t *testing.T) {
	prereq.Long(t)
	p := defaultCluster(t, 2)
	h, guest := p.host2, p.guests[1]
	for _, c := range []struct {
		mode storageMode
		what string
	}{{storageFailing, "switch the guest off"}, {storageHung, "reset"}} {
		p.step(t, string(c.mode), func(t *testing.T) {
			p.place(t, h, guest)
			qemu, continues := h.Processes(QEMU(guest.name)), p.spared(t, h, guest)
			p.share.set(t, c.mode, h)
			at, command := awaitAnnouncement(t, p.host1, c.what)
			shell(t, p.host1, command)
			time.Sleep(time.Until(at) + 20*time.Second)
			if now := h.Processes(QEMU(guest.name)); len(now) == 0 || now[0] != qemu[0] {
				t.Fatalf("%s has not saved the guest", command)
			}
			p.share.set(t, storageOK, h)
			shell(t, p.host1, "clusvcadm -U vm:"+guest.name)
			continues()
			awaitScript(t, p.host1, "clustat --check")
			p.share.set(t, c.mode, h)
			at, _ = awaitAnnouncement(t, p.host1, c.what)
			wantOutput(t, p.host1, "timeout 5 cmand doctor 2>&1 | grep Urgent", command)
			wantEndAt(t, h, guest.name, at)
			p.awaitGuests(t, p.host1, guest)
			p.share.set(t, storageOK, h)
			p.bringUp(t, p.Hosts...)
			p.awaitWhole(t)
		})
	}
}
