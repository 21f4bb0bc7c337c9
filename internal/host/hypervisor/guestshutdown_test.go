package hypervisor

import (
	"testing"

	"libvirt.org/go/libvirt"
)

func TestShutItselfDown(t *testing.T) {
	type event = libvirt.DomainEventLifecycle
	started, resumed := event{Event: libvirt.DOMAIN_EVENT_STARTED}, event{Event: libvirt.DOMAIN_EVENT_RESUMED}
	byGuest := event{Event: libvirt.DOMAIN_EVENT_SHUTDOWN, Detail: int(libvirt.DOMAIN_EVENT_SHUTDOWN_GUEST)}
	byHost := event{Event: libvirt.DOMAIN_EVENT_SHUTDOWN, Detail: int(libvirt.DOMAIN_EVENT_SHUTDOWN_HOST)}
	stopped := event{Event: libvirt.DOMAIN_EVENT_STOPPED, Detail: int(libvirt.DOMAIN_EVENT_STOPPED_SHUTDOWN)}
	crashed := event{Event: libvirt.DOMAIN_EVENT_STOPPED, Detail: int(libvirt.DOMAIN_EVENT_STOPPED_CRASHED)}
	for name, events := range map[string][]event{
		"poweroff":            {started, byGuest, stopped},
		"SIGTERM":             {started, byHost, stopped},
		"no events":           {},
		"an earlier run":      {byGuest, stopped, started, stopped},
		"an earlier reboot":   {byGuest, resumed, stopped},
		"a crash in a reboot": {byGuest, crashed},
	} {
		h := newHost("")
		for _, e := range events {
			h.noteEvent(&change{name: "web"}, &e)
		}
		if got := h.ShutItselfDown(t.Context(), "web"); got != (name == "poweroff") {
			t.Errorf("%s: ShutItselfDown = %v", name, got)
		}
	}
}
