package daemon

import (
	"context"
	"slices"
	"sync"
	"time"

	"fangnetz/internal/core/fencewait"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/host/fence"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/domxml"
)

// Inquirer finds out what a node outside the corosync membership is doing.
type Inquirer interface {
	// Ask asks the node itself, without the cluster's messages. It returns rgmanager.FindingNone for no answer.
	Ask(ctx context.Context, c *conf.Config, node cluster.NodeID) rgmanager.Finding
	// Status queries the devices of one of the node's fence methods.
	Status(ctx context.Context, c *conf.Config, node cluster.NodeID, method int) ([]cluster.DeviceState, error)
}

// AbsentGuests asks a host whose cmand is stopped for its running guests, and for the names of those that it may run or
// start by itself.
type AbsentGuests func(ctx context.Context, c *conf.Config, node cluster.NodeID) (running []domxml.Domain, names []string, err error)

const (
	// askTime is the timeout for asking a node. It delays the startup fencing of a dead node.
	askTime = 5 * time.Second
	// powerTime is the timeout for querying the fence devices of a node.
	powerTime = 30 * time.Second
	// stragglerTime is how long the other devices may take after one has said "on". A BMC can say "off" behind a PDU.
	stragglerTime = 5 * time.Second
)

func (x *Executor) inquire(ctx context.Context, a rgmanager.Inquire, c *conf.Config) rgmanager.Event {
	ev := rgmanager.Inquired{Op: a.Op, About: a.About}
	patience := powerTime
	switch {
	case !a.Outside:
		asking, cancel := context.WithTimeout(ctx, askTime)
		defer cancel()
		ev.Finding = x.Inquirer.Ask(asking, c, a.About)
		if ev.Finding == rgmanager.FindingStopped || ev.Finding == rgmanager.FindingGuests {
			ev.Absent = x.absentOn(ctx, a, c)
		}
	case x.Blocks(ctx, c.NodeName(a.About), a.ListsStale):
		// DRBD takes seconds to notice the loss, and would then wait for the whole fencing.
		ev.Finding = rgmanager.FindingBlocks
	case x.Witness.Pulse(ctx, a.About).Beats: // only an "off" could add anything
		patience = stragglerTime
	}
	if a.Outside {
		ctx = fence.Periodic(ctx) // a rejected password is not sent again
	}
	if ev.Finding == rgmanager.FindingNone && a.Power {
		power := askPower(ctx, x.Inquirer, c, a.About, func(i int) bool { return !slices.Contains(a.Miswired, i) }, patience)
		ev.DeviceAnswers = power.answers && a.Device
		if a.Outside {
			ev.DeviceAnswers, ev.PowerUnknown = power.answers || power.unknowable, power.whyUnknown()
		}
		if power.off {
			ev.Finding = rgmanager.FindingOff
		} else if a.Outside {
			ev.TakePulse(x.Witness.Pulse(ctx, a.About))
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	return ev
}

// absentOn returns rgmanager.Inquired.Absent. A guest of another name counts if it has the UUID or a disk of the VM.
func (x *Executor) absentOn(ctx context.Context, a rgmanager.Inquire, c *conf.Config) (absent []string) {
	if len(a.Added) == 0 || x.AbsentGuests == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*askTime)
	defer cancel()
	running, names, err := x.AbsentGuests(ctx, c, a.About)
	if err != nil {
		return nil
	}
	for _, name := range a.Added {
		svc := c.Service(name)
		if svc == nil || slices.ContainsFunc(names, func(n string) bool { return "vm:"+n == name || slices.Contains(svc.VMs, n) }) {
			continue
		}
		if x.guard == nil || svc.VM == nil || x.guard.use.UserAmong(ctx, c, svc, x.guard.use.Described(ctx, running)) == "" {
			absent = append(absent, name)
		}
	}
	return absent
}

// PoweredOff reports whether all devices of any of a node's fence methods report that it is off.
func PoweredOff(ctx context.Context, q Inquirer, c *conf.Config, id cluster.NodeID) bool {
	return askPower(ctx, q, c, id, func(int) bool { return true }, powerTime).off
}

// powerState is what the devices of one fence method say, or those of all.
type powerState struct {
	off, answers bool
	unknowable   bool // no agent can report a status
	on           bool // a device reports that the node has power
	reports      bool // an answer has a state, and is no rejected login
}

// whyUnknown returns the value of rgmanager.Inquired.PowerUnknown.
func (s powerState) whyUnknown() fencewait.Cause {
	switch {
	case s.answers && !s.reports:
		return fencewait.LoginRejected
	case s.unknowable:
		return fencewait.NoPowerStatus
	}
	return ""
}

// askPower asks the selected fence methods of a node at once, so that a dead device does not delay the others. The
// other methods count as silent.
func askPower(ctx context.Context, q Inquirer, c *conf.Config, id cluster.NodeID, selected func(method int) bool, patience time.Duration) powerState {
	node := c.NodeByID(id)
	if node == nil || slices.Contains(c.FencedOnlyByWatchdog(), node.Name) { // there is no device that could answer
		return powerState{}
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	states := make([]powerState, len(node.Fence))
	var asking sync.WaitGroup
	for method := range states {
		if !selected(method) {
			continue
		}
		asking.Go(func() {
			states[method] = stateOf(q.Status(ctx, c, id, method))
			if states[method].off {
				cancel()
			} else if states[method].answers {
				time.AfterFunc(stragglerTime, cancel)
			}
		})
	}
	asking.Wait()
	return powerState{
		off:        slices.ContainsFunc(states, func(s powerState) bool { return s.off }),
		answers:    slices.ContainsFunc(states, func(s powerState) bool { return s.answers }),
		on:         slices.ContainsFunc(states, func(s powerState) bool { return s.on }),
		reports:    slices.ContainsFunc(states, func(s powerState) bool { return s.reports }),
		unknowable: !slices.ContainsFunc(states, func(s powerState) bool { return !s.unknowable }),
	}
}

// stateOf sums up the devices of one method. A rejected password is an answer, because real fencing may still work.
func stateOf(devices []cluster.DeviceState, err error) powerState {
	if err != nil {
		return powerState{}
	}
	mayBeOn := func(d cluster.DeviceState) bool { return d.On || d.NoStatus || d.Error != "" }
	reports := slices.ContainsFunc(devices, func(d cluster.DeviceState) bool { return !d.NoStatus && d.Error == "" })
	return powerState{
		reports:    reports,
		on:         slices.ContainsFunc(devices, func(d cluster.DeviceState) bool { return d.On }),
		off:        len(devices) > 0 && !slices.ContainsFunc(devices, mayBeOn),
		answers:    reports || slices.ContainsFunc(devices, func(d cluster.DeviceState) bool { return d.Rejected }),
		unknowable: !slices.ContainsFunc(devices, func(d cluster.DeviceState) bool { return !d.NoStatus }),
	}
}
