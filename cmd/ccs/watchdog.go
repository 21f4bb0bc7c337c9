package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/admin/setup"
	"fangnetz/internal/model/cluster"
)

// armWatchdogs gives nodes a watchdog device. A running cmand reports its device only when it joins, so it is
// restarted if it has none yet. Its services keep running. A node without a device is only a warning, if its
// BMC can still fence it.
func (c *command) armWatchdogs(ctx context.Context, p *preflight, names []string) error {
	for _, name := range names {
		h := p.hosts[name]
		a := ask(ctx, h, setup.Question{Watchdog: true})
		if len(a.Problems) > 0 && slices.Contains(p.watchdogOnly, name) {
			return fmt.Errorf("%s has no BMC, so it needs a watchdog device: %s", name, strings.Join(a.Problems, "; "))
		}
		for _, text := range a.Problems {
			c.warn("fence_watchdog may be unable to fence %s, so a pulled power cord would need fence_ack_manual: %s", name, text)
		}
		if a.Loaded {
			c.println("%s has no watchdog device, so it now loads softdog, also at boot.", name)
		}
		if len(a.Problems) > 0 || a.Armed || !mayRun(ctx, h) {
			continue
		}
		err := h.power(ctx, "systemctl restart cmand.service")
		if err == nil {
			err = awaitMembers(ctx, []string{name}, h)
		}
		if err != nil {
			return fmt.Errorf("cannot restart cmand on %s for its watchdog device: %w", name, err)
		}
		c.println("Restarted cmand on %s, so that it uses the watchdog device.", name)
		if !ask(ctx, h, setup.Question{Watchdog: true}).Armed {
			c.warn("cmand on %s cannot open the watchdog device, so a pulled power cord would need fence_ack_manual; run cmand doctor", name)
		}
	}
	return nil
}

// confirmWatchdogs returns an error if a node has started without the watchdog device that alone can fence it. Only
// cmand finds out whether a driver can reset the host, and only a real test whether it does.
func (c *command) confirmWatchdogs(ctx context.Context, p *preflight) error {
	for _, name := range p.watchdogOnly {
		if !ask(context.WithoutCancel(ctx), p.hosts[name], setup.Question{Watchdog: true}).Armed {
			return fmt.Errorf("%s is a member, but nothing can fence it, because its cmand cannot use the watchdog device; "+
				"run cmand doctor there, or ccs --addbmc %[1]s=BMC", name)
		}
	}
	if names := p.unprovenWatchdogs(ctx); len(names) > 0 {
		c.println("Only a watchdog can fence %s, and some watchdogs never reset their host.\n"+
			"Run fence_check --prove while all services are disabled; it resets each unproven node.", cluster.Abbreviate(names))
	}
	return nil
}

// unprovenWatchdogs returns the nodes in watchdogOnly that are not known to have passed their real test.
func (p *preflight) unprovenWatchdogs(ctx context.Context) []string {
	if len(p.watchdogOnly) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, fileTime)
	defer cancel()
	report, err := p.hosts[p.watchdogOnly[0]].client.Protection(ctx)
	return slices.DeleteFunc(slices.Clone(p.watchdogOnly), func(name string) bool {
		doubted := slices.Contains(report.WatchdogUnproven, name) || report.HasDefect(name, cluster.DefectWatchdogTest)
		return err == nil && !doubted
	})
}
