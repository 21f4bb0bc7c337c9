package daemon

import (
	"context"
	"errors"
	"strings"
	"time"

	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Guests is the part of a Hypervisor that deals with the operating system inside a VM.
type Guests interface {
	// Ready returns why a booting guest is not ready, or nil.
	Ready(ctx context.Context, svc conf.Service) error
	// PingGuest gives a guest agent some time to answer.
	PingGuest(ctx context.Context, name string, timeout time.Duration) cluster.GuestSample
	// KeepScreenshot saves a guest's screen, and returns the file.
	KeepScreenshot(ctx context.Context, name string) (string, error)
	// ShutItselfDown reports whether a VM that is not running is known to have been powered off by its guest.
	ShutItselfDown(ctx context.Context, name string) bool
	// Control resets, pauses or resumes a guest. Its error matches cluster.ErrUnstarted if it did nothing.
	Control(ctx context.Context, name string, verb cluster.Verb) error
}

// lastPing is the timeout of the ping just before a hung guest is destroyed.
const lastPing = 2 * time.Second

// executeGuestTask is Executor.Execute for the tasks that need Guests.
func (x *Executor) executeGuestTask(ctx context.Context, t *local.Task) rgmanager.Event {
	switch a := t.Action.(type) {
	case local.ProbeReady:
		return done(x.Hypervisor.Ready(ctx, *t.Conf.Service(a.Report.Service)))
	case local.PingGuest:
		return x.pingGuest(ctx, a)
	case rgmanager.Control:
		err := x.gate(ctx, a.Service)
		if err == nil {
			err = x.Hypervisor.Control(ctx, strings.TrimPrefix(a.Service, "vm:"), a.Verb)
		}
		ev := done(err)
		ev.Unstarted = errors.Is(err, cluster.ErrUnstarted)
		return ev
	}
	return nil
}

func (x *Executor) pingGuest(ctx context.Context, a local.PingGuest) (end local.GuestPinged) {
	name := strings.TrimPrefix(a.Service, "vm:")
	if end.Sample = x.Hypervisor.PingGuest(ctx, name, local.PingTimeout); end.Sample.Activity == "" || end.Sample != a.Hung {
		return end
	}
	var err error
	if end.Screenshot, err = x.Hypervisor.KeepScreenshot(ctx, name); err != nil {
		x.Warn("cannot keep a screenshot of the hung guest", "service", a.Service, "err", err)
	}
	return end
}

// refuseRevived returns the result of a stop whose guest is not provably hung any more, or nil. The report on which
// the cluster has decided can be many seconds old.
func (x *Executor) refuseRevived(ctx context.Context, t *local.Task) rgmanager.Event {
	a, _ := t.Action.(rgmanager.Stop)
	if !a.IfHung || t.Stop.Hung.Activity != "" && x.Hypervisor.PingGuest(ctx, strings.TrimPrefix(a.Service, "vm:"), lastPing) == t.Stop.Hung {
		return nil
	}
	return rgmanager.Done{Error: "the guest may be working again, so it was left running", Unstarted: true}
}

// staysOff reports whether the guest of a stopped VM has powered itself off, if a decision depends on that.
func (x *Executor) staysOff(ctx context.Context, svc *conf.Service) bool {
	return svc.Guest().StaysOff && x.Hypervisor.ShutItselfDown(ctx, svc.Name)
}
