package local

import (
	"time"

	"fangnetz/internal/core/replica"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/timing"
)

// Conf returns the active configuration.
func (c *Core) Conf() *conf.Config {
	if m := c.replica.Manager(); m != nil {
		return m.Conf()
	}
	if c.parsed.conf == nil || c.parsed.text != c.replica.Config() {
		c.parsed.text, c.parsed.conf = c.replica.Config(), c.codec.Conf(c.replica.Config())
		if c.parsed.conf == nil {
			c.parsed.conf = &conf.Config{StatusPollInterval: time.Minute}
		}
	}
	return c.parsed.conf
}

// Text returns the text of the active cluster.conf.
func (c *Core) Text() string { return c.replica.Config() }

// Manager returns the replica's manager, or nil if there is none yet. The caller must not modify it.
func (c *Core) Manager() *rgmanager.Manager { return c.replica.Manager() }

// InStep reports whether the manager has applied all delivered events.
func (c *Core) InStep() bool { return c.replica.InStep() }

// View returns the latest membership that corosync has delivered.
func (c *Core) View() cluster.View { return c.replica.View() }

// Members returns the members of the view, except those that missed the view change or were evicted.
func (c *Core) Members() cluster.NodeIDs { return c.replica.Members() }

// CommonVersions returns the protocol versions that all members support. It is zero before the first view change.
func (c *Core) CommonVersions() replica.Versions { return c.replica.Common() }

// Leaving reports whether this node has been asked to leave the cluster.
func (c *Core) Leaving() bool { return c.leaving }

// Applied returns the number of events that the manager has applied.
func (c *Core) Applied() uint64 { return c.replica.Applied() }

// timeouts returns the safety timeouts of the active configuration.
func (c *Core) timeouts() timing.Timeouts { return timing.Derive(c.Conf().Timing()) }

// SetAge sets st.Age to the time since this node last received one of its own multicasts from corosync. If
// that is longer than a membership change takes, services may have moved, so SetAge marks the status as
// unavailable with the result TryAgain.
func (c *Core) SetAge(st *cluster.Status, now time.Time) {
	received := c.replica.LastReceived(c.local)
	if received.IsZero() {
		// No view has been delivered yet, so there is no replicated status that could be outdated.
		return
	}
	st.Age = now.Sub(received).Milliseconds()
	if !c.isReceiving(now) && st.Manager.ServiceRefusal == cluster.Success {
		st.Manager.ServiceRefusal, st.Manager.MemberRefusal = cluster.TryAgain, cluster.TryAgain
	}
}

// WantsLoad reports whether this node must report its load now.
func (c *Core) WantsLoad() bool {
	m := c.Manager()
	return m != nil && m.Quorate && m.WantsLoad() && c.InStep()
}
