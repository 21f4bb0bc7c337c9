package watchdog

import "strings"

// A DLM lockspace cannot be killed, and the other nodes take over its locks once fence_watchdog has succeeded. It
// therefore counts as running. A node without a watchdog device or without such a method is not reset.

func (p *process) watchesLocks() bool {
	return p.o.Lockspaces != nil && p.hadDevice.Load() && p.reliedOn.Load()
}

// noteReliance records whether the node has a fence_watchdog method. An absent node may still have an earlier
// cluster.conf, so a method counts until the next boot.
func (p *process) noteReliance(has bool) {
	if page := p.leases.page; page != nil {
		if has = has || page.reliedOn.Load() != 0; has {
			page.reliedOn.Store(1)
		}
	}
	p.reliedOn.CompareAndSwap(false, has)
}

// holdsLocks reports whether the node may have a lockspace. `logged` limits the warning to one per outage.
func (p *process) holdsLocks(logged *bool) bool {
	if !p.watchesLocks() {
		return false
	}
	final := p.mustKill()
	names, err := p.o.Lockspaces(final)
	holds := len(names) > 0 || err != nil
	if holds && final && !*logged {
		p.queueLog(p.o.Warn, "DLM lockspaces exist; this node reboots unless it regains quorum", "lockspaces", strings.Join(names, ", "), "err", err)
	}
	*logged = holds && final
	return holds
}
