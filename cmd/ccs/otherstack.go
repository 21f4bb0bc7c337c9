package main

import (
	"context"

	"fangnetz/internal/admin/setup"
)

// checkOtherStacks refuses a host on which another corosync runs. One that only starts at boot is no reason to
// refuse, because a script may disable it after the set-up.
func (c *command) checkOtherStacks(ctx context.Context, p *preflight) {
	for _, name := range p.reached() {
		a := ask(ctx, p.hosts[name], setup.Question{Corosync: c.runDir})
		p.addAll(name, a.Problems)
		if units := a.BootConflicts; len(units) > 0 && len(p.names) > 1 { // a single node runs without corosync
			c.finalWarnings = append(c.finalWarnings, units.Describe(name)+"; run "+units.Remedy(name))
		}
	}
}

func (c *command) printFinalWarnings() {
	for _, text := range c.finalWarnings {
		c.warn("%s", text)
	}
}
