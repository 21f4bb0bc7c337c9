package hypervisor

import (
	"context"
	"fmt"
	"time"

	"libvirt.org/go/libvirt"

	"fangnetz/internal/sys/wait"
)

const (
	clockAttempts = 3
	// clockTime is how long the agent gets for one attempt. It may first be busy with the I/O that was held up.
	clockTime = 5 * time.Second
)

// setClock sets the time of a guest that has just been resumed, if its agent is connected. The guest's clock has stood
// still during the pause. setClock returns at once, because the guest runs whatever the result.
func (h *Host) setClock(ctx context.Context, c *conn, name string) {
	go func() {
		ctx, cancel := withLimit(context.WithoutCancel(ctx), pingQueueTime)
		defer cancel()
		var err error
		for attempt := 0; attempt < clockAttempts && awaitAgent(ctx, c, name); attempt++ {
			if _, err = queryWithin(ctx, c.agent, pingQueueTime, name+"/clock", withDomain(name, sendTime)); err == nil {
				return
			}
			wait.Sleep(ctx, h.limits.monitor)
		}
		if err != nil {
			h.note(name, fmt.Sprintf("cannot set the guest's clock after its pause; its agent may need /sbin/hwclock: %v", err))
		}
	}()
}

// sendTime does nothing if the guest is paused again, because its next resume sets the time.
func sendTime(d *libvirt.Domain) (none struct{}, err error) {
	if state, _, err := d.GetState(); err != nil || state != libvirt.DOMAIN_RUNNING {
		return none, err
	}
	// Only a raw command has a timeout of its own.
	command := fmt.Sprintf(`{"execute":"guest-set-time","arguments":{"time":%d}}`, time.Now().UnixNano())
	_, err = d.QemuAgentCommand(command, libvirt.DomainQemuAgentCommandTimeout(clockTime.Seconds()), 0)
	return none, err
}
