package doctor

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"fangnetz/internal/host/drbd"
)

// drbdProtected matches the DRBD settings that keep a disconnected peer from taking over with stale data: a
// fencing policy or quorum. `drbdsetup show` omits the defaults, which are "fencing dont-care" and "quorum
// off".
var drbdProtected = regexp.MustCompile(`(?m)^\s*(fencing\s+resource-|quorum\s+(majority|all|[2-9]))`)

// replicas reports DRBD resources whose copies can diverge unnoticed (drbd.conf(5)).
func replicas(ctx context.Context, h *host, out *notes) error {
	if !drbd.Loaded(h.Root) {
		return nil
	}
	version, _ := h.Run(ctx, "drbdadm", "--version") // the next command reports missing tools
	if text := drbd.Unsupported(version); text != "" {
		out.advise("modinfo drbd", "%s", text)
	}
	events, err := h.Run(ctx, "drbdsetup", "events2", "--now", "all")
	if err != nil {
		return err
	}
	devices, err := drbd.Parse(events)
	for _, d := range slices.CompactFunc(devices, func(a, b drbd.Device) bool { return a.Resource == b.Resource }) {
		settings, err := h.Run(ctx, "drbdsetup", "show", d.Resource)
		if err != nil {
			return err
		}
		if d.Disk != drbd.Diskless && !drbdProtected.MatchString(settings) { // DRBD shows the policy only for an attached disk
			out.warn("editor /etc/drbd.d/"+d.Resource+".res # set 'fencing resource-and-stonith' and 'fence-peer /usr/lib/fangnetz/fence-peer', then run drbdadm adjust",
				"DRBD resource %s has no fencing policy, so a failover can start a VM on a copy that was disconnected earlier", d.Resource)
		}
	}
	return err
}

// mirrorQuorum advises a mirrored pair to use a witness, without which a lost host also stops the other host's guests (I37).
func mirrorQuorum(_ context.Context, h *host, out *notes) error {
	c := h.Conf
	if !c.ManageDRBD || len(c.Nodes) != 2 || c.HasWitness() {
		return nil
	}
	cost := "until the lost host is fenced; without a PDU, that needs fence_ack_manual"
	if slices.ContainsFunc(c.Nodes, c.ReliesOnWatchdog) {
		cost = fmt.Sprintf("until the lost host is fenced; its watchdog needs %.0f s for that", c.WatchdogFailover().Seconds())
	}
	if c.Arbiter != nil {
		cost += fmt.Sprintf("; while one host is off, the other destroys its guests if it cannot reach the arbiter for longer than outage_timeout (%.0f s)", c.OutageTimeout.Seconds())
	}
	out.advise("ccs --setwitness DIRECTORY # on an NFS export of a third machine; see /usr/share/doc/fangnetz/quorum.md",
		"the mirrored pair has no witness, so after a pulled cord the surviving host's guests freeze %s", cost)
	return nil
}
