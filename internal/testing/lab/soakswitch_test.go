package lab

import (
	"fmt"
	"syscall"
	"time"
)

// switchFaults lists the faults of h's BMC while h must be fenced. Only the corosync
// membership can reveal a false report, so no member could detect it if the victim had left
// too. While a BMC lies or is miswired, no other fault is injected and the victim's corosync
// keeps running.
func (s *soak) switchFaults(h, o *Host, alone bool) []func() (string, func()) {
	ctx := s.t.Context()
	faults := []func() (string, func()){
		func() (string, func()) {
			return fmt.Sprintf("%s loses its power, its power switch hears %s alone", h.Name, o.Name), func() {
				s.note(h.AnswerOnly(ctx, o))
				s.note(h.PowerOff())
				for end := time.Now().Add(40 * time.Second); !h.On() && time.Now().Before(end); {
					time.Sleep(100 * time.Millisecond)
				}
				s.note(h.AnswerOnly(ctx, nil))
			}
		},
		func() (string, func()) {
			pause := 5*time.Second + s.upTo(20*time.Second)
			return fmt.Sprintf("libvirtd on %s stands still, and its cluster link is cut for %s", h.Name, pause), func() {
				h.Signal(syscall.SIGSTOP, Named("libvirtd"))
				s.note(h.Cut(ctx, Cluster))
				time.Sleep(pause)
				s.note(h.Mend(ctx, Cluster))
				h.Signal(syscall.SIGCONT, Named("libvirtd"))
			}
		},
	}
	if !alone {
		return faults
	}
	return append(faults,
		func() (string, func()) {
			return s.wrongSwitch(h, "does nothing and reports success", Switch{Lies: true})
		},
		func() (string, func()) { return s.wrongSwitch(h, "cuts "+o.Name, Switch{Cuts: o}) },
	)
}

// wrongSwitch kills the cmand of h for good while its power switch is not what
// it should be; then the switch is repaired. Until h was really off, nothing
// that it had may start elsewhere.
func (s *soak) wrongSwitch(h *Host, how string, wrong Switch) (string, func()) {
	const found = 28 * time.Second // the grace time, the agent's run, and the time that its success is doubted
	pause := found + s.upTo(10*time.Second)
	return fmt.Sprintf("cmand on %s is killed for good, its power switch %s for %s", h.Name, how, pause), func() {
		h.SetSwitch(wrong)
		began := time.Now()
		h.Signal(syscall.SIGKILL, Named("cmand"))
		var had []string
		for guest := range s.watches {
			if len(h.Processes(QEMU(guest))) > 0 {
				had = append(had, guest)
			}
		}
		for ; time.Since(began) < pause; time.Sleep(100 * time.Millisecond) {
			for _, guest := range had {
				for _, other := range s.Hosts {
					if other != h && len(other.Processes(QEMU(guest))) > 0 {
						s.t.Errorf("%s %s was on %s, which is in the ring, and runs on %s", time.Now().UTC().Format("15:04:05.000"), guest, h.Name, other.Name)
						h.SetSwitch(Switch{})
						return
					}
				}
			}
		}
		if asked := sets(s.PowerEvents(began), h); len(asked) == 0 {
			s.t.Errorf("nobody used the switch of %s", h.Name)
		}
		h.SetSwitch(Switch{})
	}
}
