package hypervisor

import (
	"context"
	"sync"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/sys/wait"
)

// eventTime is how long libvirt's events may lag behind the state that a query returns.
const eventTime = time.Second

// shutdowns tells a guest's own power-off from other ends of its QEMU. Only an event does that: the state's reason
// is also "shutdown" after SIGTERM. The zero value is ready for use.
type shutdowns struct {
	mu sync.Mutex
	of map[string]runEnd // by VM name
}

// runEnd is what is known about the latest run of a VM.
type runEnd struct {
	running   bool // the event of its end is still to come
	requested bool // cmand has pressed the power button
	byGuest   bool
}

func (s *shutdowns) update(name string, change func(*runEnd)) runEnd {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.of == nil {
		s.of = map[string]runEnd{}
	}
	end := s.of[name]
	change(&end)
	s.of[name] = end
	return end
}

func (s *shutdowns) noteEvent(name string, e *libvirt.DomainEventLifecycle) {
	s.update(name, func(end *runEnd) {
		switch e.Event {
		case libvirt.DOMAIN_EVENT_STARTED:
			*end = runEnd{running: true}
		case libvirt.DOMAIN_EVENT_RESUMED: // virsh reboot resumes the guest after its shutdown
			end.byGuest = false
		case libvirt.DOMAIN_EVENT_SHUTDOWN:
			end.running, end.byGuest = true, e.Detail == int(libvirt.DOMAIN_EVENT_SHUTDOWN_GUEST)
		case libvirt.DOMAIN_EVENT_STOPPED:
			end.running, end.byGuest = false, end.byGuest && e.Detail == int(libvirt.DOMAIN_EVENT_STOPPED_SHUTDOWN)
		}
	})
}

// forget is called when events may have been missed.
func (s *shutdowns) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.of)
}

// ShutItselfDown reports whether a VM that is not running is known to have been powered off by its guest.
func (h *Host) ShutItselfDown(ctx context.Context, name string) bool {
	ctx, cancel := withLimit(ctx, eventTime)
	defer cancel()
	for {
		end := h.shutdowns.update(name, func(end *runEnd) { end.running = end.running && ctx.Err() == nil })
		if !end.running {
			return end.byGuest && !end.requested
		}
		wait.Sleep(ctx, eventTime/50)
	}
}
