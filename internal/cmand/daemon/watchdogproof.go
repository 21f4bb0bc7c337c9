package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/host/watchdog"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// In the real test of a watchdog, the victim withholds the keepalives from its device and otherwise keeps running.
// It is a member until the device resets it, so no fence device can act in the watchdog's place.

const (
	// expiryPoll is the interval at which the tester asks whether the victim still runs.
	expiryPoll = 100 * time.Millisecond
	// expiryOverrun is how long after its promised time a device gets keepalives again.
	expiryOverrun = 5 * time.Second
)

// expiryQuestion asks the victim to withhold the keepalives for a time. With 0, it only asks about the device.
type expiryQuestion struct{ For time.Duration }

// expireHere is the victim's part of the test.
func (a *auditor) expireHere(ctx context.Context, q expiryQuestion) (watchdog.Armed, error) {
	if q.For == 0 {
		return a.host.DescribeWatchdog(ctx)
	}
	a.log.Warn("letting the watchdog device expire as a test; it should reset this node")
	armed, err := a.host.ExpireWatchdog(ctx, q.For)
	go func() {
		test, end := context.WithTimeout(context.Background(), q.For)
		defer end()
		a.cancelAtStart(test, func(error) { _, _ = a.host.ExpireWatchdog(test, 0) }) // it is repeated, should it fail
		a.log.Info("the test of the watchdog has ended without a reset")
	}()
	return armed, err
}

// expireAsTest is like fenceAsTest, for the watchdog. `detail` describes a success.
func (a *auditor) expireAsTest(ctx context.Context, c *conf.Config, victim conf.Node, by string) (detail, problem string, err error) {
	if _, err := a.idleMembers(ctx); err != nil {
		return "", "", err
	}
	boot := a.bootID(ctx, victim.ID)
	sameMembers, cancel := a.untilNextView(ctx)
	defer cancel()
	ask := func(withhold time.Duration) (watchdog.Armed, string) {
		reply := a.askAuditor(sameMembers, victim.ID, auditQuestion{Expire: &expiryQuestion{withhold}})
		return reply.Audit.Watchdog, reply.Problem
	}
	device, refusal := ask(0)
	if !device.Device {
		return "", "", errors.New("nothing was reset: " + cmp.Or(refusal, device.Problem, cluster.NoWatchdog(victim.Name)))
	}
	promised := c.WatchdogPromise(device.DeviceTimeout)
	a.log.Warn("letting the watchdog of a node expire as a test", "node", victim.Name, "by", by)
	if _, refusal = ask(promised + expiryOverrun); refusal != "" {
		return "", "", errors.New(refusal)
	}
	alive, silent, unanswered := lifetime(ctx, promised+expiryOverrun, func() (answered bool, unfed time.Duration) {
		now, lost := ask(0)
		return lost == "", now.Unfed
	})
	took := fmt.Sprintf("%.1f s after its last keepalive; the cluster allows %.1f s", alive.Seconds(), promised.Seconds())
	switch {
	case alive > promised:
		return "", fmt.Sprintf("with the driver %q, the node still ran %s", device.Driver, took), nil
	case !unanswered || !a.vanished(ctx, c, victim, boot):
		return "", "", errors.New("the test was aborted, because a service was enabled or the members have changed")
	case silent > promised || alive < (device.DeviceTimeout-device.Pretimeout)*2/3:
		return "", "", errors.New("the result is unclear, so repeat the test: the node answered last " + took)
	}
	return fmt.Sprintf("The driver %q reset %s %s.", device.Driver, victim.Name, took), "", nil
}

// lifetime asks the victim at short intervals, for at most `limit`. It returns how long after its last keepalive the victim
// answered last, and when its next answer was due. No question waits for an earlier one, because an
// idle corosync can hold a single message for a fifth of the token timeout.
func lifetime(ctx context.Context, limit time.Duration, ask func() (answered bool, unfed time.Duration)) (alive, silent time.Duration, unanswered bool) {
	type probe struct {
		sent     time.Duration
		unfed    time.Duration
		answered bool
	}
	var probes []*probe
	var over atomic.Bool
	var wg sync.WaitGroup
	for began := time.Now(); time.Since(began) < limit && !over.Load() && wait.Sleep(ctx, expiryPoll) == nil; {
		p := &probe{sent: time.Since(began)}
		probes = append(probes, p)
		wg.Go(func() {
			if p.answered, p.unfed = ask(); p.unfed == 0 {
				over.Store(true)
			}
		})
	}
	wg.Wait()
	for _, p := range slices.Backward(probes) {
		if p.unfed > 0 {
			return p.unfed, p.unfed + silent - p.sent, unanswered
		}
		silent, unanswered = p.sent, !p.answered
	}
	return 0, silent, unanswered
}

// vanished reports whether a node has left the corosync membership without notice, or does so soon. A fast host
// can return from the reset before corosync has missed it, with another boot ID.
func (a *auditor) vanished(ctx context.Context, c *conf.Config, n conf.Node, boot string) (gone bool) {
	ctx, cancel := context.WithTimeout(ctx, c.RingTimeout())
	defer cancel()
	for {
		a.query(ctx, func() {
			m := a.core.Manager()
			gone = m != nil && !m.Online().Has(n.ID) && m.NodeStates().Nodes[n.ID] != rgmanager.PresenceLeft
		})
		now := a.bootID(ctx, n.ID)
		if gone = gone || now != "" && now != boot; gone || wait.Sleep(ctx, expiryPoll) != nil {
			return gone
		}
	}
}

// bootID returns the latest boot ID that a node has joined with, or "".
func (a *auditor) bootID(ctx context.Context, id cluster.NodeID) (boot string) {
	a.query(ctx, func() {
		if m := a.core.Manager(); m != nil && m.Nodes[id] != nil {
			boot = m.Nodes[id].BootID
		}
	})
	return boot
}
