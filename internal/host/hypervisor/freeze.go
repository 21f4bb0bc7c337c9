package hypervisor

import (
	"context"
	"encoding/json"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/sys/wait"
)

const (
	// thawTime is how long the target of a migration waits for a guest agent that may still be freezing.
	thawTime = 2 * time.Minute
	// channelTime is how long it waits for the agent's channel, which QEMU reopens only after the guest has resumed.
	channelTime = 5 * time.Second
)

// isFrozen asks the guest agent whether the guest's file systems are frozen.
func isFrozen(ctx context.Context, c *conn, name string) (bool, error) {
	return queryWithin(ctx, c.state, c.limits.monitor, name+"/agent", withDomain(name, func(d *libvirt.Domain) (bool, error) {
		// libvirt has no call for this, and marks a domain as tainted after a raw command. A frozen agent refuses
		// most commands, so ask it only after such a refusal.
		if _, _, err := d.GetTime(0); !hasCode(err, libvirt.ERR_INTERNAL_ERROR) && !hasCode(err, libvirt.ERR_AGENT_COMMAND_FAILED) {
			return false, err
		}
		text, err := d.QemuAgentCommand(`{"execute":"guest-fsfreeze-status"}`, libvirt.DOMAIN_QEMU_AGENT_COMMAND_DEFAULT, 0)
		var status struct{ Return string }
		if err == nil {
			err = json.Unmarshal([]byte(text), &status)
		}
		return status.Return == "frozen", err
	}))
}

// thaw thaws a guest if it is frozen. A tool that froze it on the source of a migration can no longer do that. Only
// the agent's first answer counts, because a later freeze belongs to a tool on the new node.
func (h *Host) thaw(ctx context.Context, c *conn, name string, limit time.Duration) {
	ctx, cancel := withLimit(ctx, limit)
	defer cancel()
	for ; awaitAgent(ctx, c, name); wait.Sleep(ctx, h.limits.again) {
		frozen, err := isFrozen(ctx, c, name)
		if frozen {
			h.note(name, "thawing the guest's file systems, which were frozen during a migration")
			err = act(ctx, c.state, h.limits.ask, name, func(d *libvirt.Domain) error { return d.FSThaw(nil, 0) })
		}
		if err == nil {
			return
		}
	}
}

// awaitAgent reports whether a guest has opened its agent's channel, or does so within channelTime.
func awaitAgent(ctx context.Context, c *conn, name string) bool {
	for pause := 10 * time.Millisecond; pause < channelTime && ctx.Err() == nil; pause *= 2 {
		domain, err := query(ctx, c.state, name+"/channel", withDomain(name, liveDomain))
		if isUnanswered(err) || domain.AgentConnected() {
			return true
		}
		if !domain.HasAgentChannel() {
			break
		}
		wait.Sleep(ctx, pause)
	}
	return false
}
