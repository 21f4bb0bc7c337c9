package daemon

import (
	"context"
	"fmt"
	"slices"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// noteOwnDefinition adds to the history that this node has a definition of a VM that the record overrules.
func (g *startGuard) noteOwnDefinition(service, copyID string) {
	g.note(context.Background(), service, cluster.EntryOwnDefinition, cluster.Warning,
		fmt.Sprintf("the node's own definition differs from the cluster's, and is not used; to use it, run 'cmand record restore %s %s' there", cluster.ShellWord(service), copyID))
}

// withDroppedDefinitions warns of each VM that an action has brought to a node that had its own definition.
func (d *Daemon) withDroppedDefinitions(ctx context.Context, a wire.Action, began int64, answer wire.Answer) wire.Answer {
	c, err := d.ActiveConfig(ctx) // the loop has then added the entry that follows the reply
	if err != nil {
		return answer
	}
	var notices []cluster.Entry
	arrivals := slices.Concat(cluster.EntryKinds[cluster.Moves], cluster.EntryKinds[cluster.MovesLive])
	for _, e := range d.history.of(a.Service) {
		if e.What == cluster.EntryOwnDefinition {
			notices = append(notices, e)
		}
		if e.Result != cluster.Success || !slices.Contains(arrivals, e.What) {
			continue
		}
		notices = slices.DeleteFunc(notices, func(notice cluster.Entry) bool {
			dropped := notice.Service == e.Service && notice.From == e.To
			if dropped && e.Ended >= began {
				answer.Warnings += fmt.Sprintf("Warning: %s on %s: %s\n", e.Service, c.NodeName(e.To), notice.Reason)
			}
			return dropped
		})
	}
	return answer
}
