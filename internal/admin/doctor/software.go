package doctor

import (
	"context"
	"slices"

	"fangnetz/internal/host/resource"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// missingSoftware reports the scripts and agents that this node lacks for services that may run on it.
func missingSoftware(ctx context.Context, h *host, out *notes, doc *conf.Document) error {
	agents, _, err := resource.Known(ctx, h.path(resource.AgentDir))
	if err != nil {
		return err
	}
	tree := resource.Reader{Agents: agents, Release: cluster.Release318, Strict: true}.Read(doc.Root())
	for _, svc := range h.Conf.Services {
		if !slices.Contains(h.Conf.AllowedNodes(svc.Domain), h.Node.ID) {
			continue
		}
		for _, m := range tree.Missing(h.Root, svc.FullName()) {
			remedy := "apt-get install resource-agents || apt-get install resource-agents-base resource-agents-extra || dnf install resource-agents"
			if m.Script != "" {
				remedy = "install -m 755 SCRIPT " + m.Script
			}
			out.fault(remedy, "%s cannot start on the node: %s", svc.FullName(), m.Problem)
		}
	}
	return nil
}
