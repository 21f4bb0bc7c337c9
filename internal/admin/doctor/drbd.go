package doctor

import (
	"context"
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
		if !drbdProtected.MatchString(settings) {
			out.warn("editor /etc/drbd.d/"+d.Resource+".res # set 'fencing resource-and-stonith' and 'fence-peer /usr/lib/fangnetz/fence-peer', then run drbdadm adjust",
				"DRBD resource %s has no fencing policy, so a failover can start a VM on a copy that was disconnected earlier", d.Resource)
		}
	}
	return err
}
