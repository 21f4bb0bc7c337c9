package doctor

import (
	"context"
	"strings"

	"fangnetz/internal/admin/setup"
	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/model/conf"
)

// outages reports what would keep a guest from outlasting an outage of the network.
func outages(_ context.Context, h *host, out *notes) error {
	if trade := h.Conf.OutageTrade(); trade != "" && h.Conf.OutageTimeout == 0 {
		out.advise(conf.ChangeOutageTimeout, "%s", trade)
	}
	if h.Conf.OutageTimeout == 0 || len(h.Conf.Nodes) < 2 {
		return nil
	}
	if h.hasLockspaces() && !h.Conf.HasSecondLink() {
		out.advise("man cluster.conf # altname, dlm", "DLM cannot merge after a network outage, so only one node keeps its guests and the others are fenced; "+
			"bond the cluster link across two switches; %s with a second cluster link", sctpFallback)
	}
	return nil
}

// witnessStorage reports a quorum disk on storage that has not passed a test with a dead peer.
func witnessStorage(_ context.Context, h *host, out *notes) error {
	q := h.Conf.QuorumDisk
	if q == nil || q.Label != "" {
		return nil
	}
	switch kind, fitness := qdisk.StorageOf(strings.TrimSuffix(h.Root, "/"), q.Device); fitness {
	case qdisk.Blocking:
		out.warn("ccs --setwitness PATH # a LUN, a directory on NFSv4, or none", "the witness %s %s", q.Device, qdisk.BlockingProblem)
	case qdisk.Untested:
		out.advise("ccs --setwitness PATH # or move it to a LUN or NFSv4", "the witness %s is on %s, which is untested with a dead peer; cut one host's power before production, and check that the other keeps quorum", q.Device, kind)
	}
	return nil
}

// missingWitness advises a witness for three or more nodes. A pair gets that advice with its other risks.
func missingWitness(_ context.Context, h *host, out *notes) error {
	if c := h.Conf; len(c.Nodes) > 2 && c.QuorumDisk == nil && setup.CheckWitness(c) == nil {
		out.advise("ccs --setwitness # without a shared mount, add the path of a blank LUN", "the cluster has no witness; it would expose a fence device that switches off the wrong host, and shorten the failover of a hung host")
	}
	return nil
}

// shortLease says why a cluster with a witness has the long waits for a lost host.
func shortLease(ctx context.Context, h *host, out *notes) error {
	if !h.Conf.HasWitness() {
		return nil
	}
	const manual = "man qdisk # The short lease"
	st, _ := h.statusIfRunning(ctx)
	switch lease, cord := st.Device.ShortLease(), h.Conf.WatchdogFailover().Seconds(); {
	case lease.Problem != "":
		out.advise(manual, "the short lease is not active, so the failover of a host that has lost its power takes up to %.0f s: %s", cord, lease.Problem)
	case lease.PowerOnly:
		out.advise(manual, "the short lease is active, but a node has only softdog or is a virtual machine; if that host and its fence device lose power, the failover takes %.0f s with softdog, or %.0f s for a virtual machine",
			h.Conf.ShortestWatchdogFailover().Seconds(), cord)
	}
	return nil
}
