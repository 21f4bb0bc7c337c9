package daemon

import (
	"context"

	"fangnetz/internal/model/cluster"
)

// powerOff announces that the sender had to destroy a VM in order to stop it. It is sent as an aside, a
// message that changes no replicated state, because the stop has succeeded either way.
type powerOff struct{ Service, Reason string }

// ReportPowerOff logs that a stop ended in a forced power-off, and adds that to the
// history of every member.
func (d *Daemon) ReportPowerOff(ctx context.Context, service string, cause error) {
	d.log.Warn("forced power-off of a VM that did not shut down gracefully", "service", service, "err", cause)
	d.broadcastAside(ctx, aside{PowerOff: &powerOff{service, cause.Error()}})
}

func (d *Daemon) recordPowerOff(node cluster.NodeID, p powerOff) {
	at := now()
	d.history.add(cluster.Entry{Began: at, Ended: at, Service: p.Service, What: "destroy", From: node,
		Result: cluster.Success, Reason: "forced power-off: " + d.conf().Secrets.Redact(p.Reason)})
}

// CheckStorage returns an error if the forced power-off of a VM would block libvirtd, because the VM's
// storage hangs.
func (d *Daemon) CheckStorage(ctx context.Context, service string) error {
	return d.executor.gate(ctx, service)
}
