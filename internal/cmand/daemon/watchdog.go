package daemon

import (
	"context"
	"time"

	"fangnetz/internal/model/conf"
	"fangnetz/internal/model/timing"
	"fangnetz/internal/sys/wait"
)

// feed sends keepalives to the watchdog process as long as the event loop responds. It withholds them while a
// VM may be running and this node is inquorate, fabric-fenced or not receiving its own messages (Core.Feeds).
// If the watchdog process then fails to kill the VMs in time, feed kills them.
func (d *Daemon) feed(ctx context.Context) {
	if d.o.Watchdog == nil {
		return
	}
	// `unfed` counts iterations and not time, because a clock would include the time in which this process
	// was paused.
	for unfed := 0; ; {
		var well, kept bool
		var vms []string
		var late int
		if !d.query(ctx, func() {
			well, vms = d.core.Feeds(time.Now()), VMNames(d.conf())
			kept = time.Since(d.core.KeptUntil()) < timing.BackupKill
			late = int((d.conf().InquorateTimeout/2 + timing.BackupKill) / timing.Feed)
		}) {
			return
		}
		if unfed++; well || d.idle(vms) {
			d.o.Watchdog.Feed()
			unfed = 0
		}
		if unfed > late && !kept {
			if pids, err := d.o.Watchdog.Kill(vms); len(pids) > 0 || err != nil {
				d.log.Warn("the watchdog process has not killed the VMs of this node in time; cmand is killing them", "pids", pids, "err", err)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait.Aligned(timing.Feed)):
		}
	}
}

// idle reports whether it is certain that none of the VMs runs on this node.
func (d *Daemon) idle(vms []string) bool {
	pids, err := d.o.Watchdog.Running(vms)
	return err == nil && len(pids) == 0
}

// VMNames returns the QEMU names of all configured VMs, including those inside a <service>.
func VMNames(c *conf.Config) []string {
	var names []string
	for _, svc := range c.Services {
		if svc.VM != nil {
			names = append(names, svc.Name)
		}
		names = append(names, svc.VMs...)
	}
	return names
}
