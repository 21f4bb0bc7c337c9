package luci

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// batch applies the same operation to several VMs. It holds one action per VM, in execution order.
type batch []action

// formBatch reads a form that names several services.
func (q *request) formBatch(p picture) (b batch, err error) {
	services := q.Form["service"]
	switch verb := cluster.Verb(q.FormValue("verb")); {
	case verb.Info().Scope != cluster.ServiceScope:
		return nil, problem{http.StatusBadRequest, fmt.Sprintf("%q is not an action for several VMs.", verb)}
	case len(services) > wire.MaxPreview:
		return nil, problem{http.StatusBadRequest, fmt.Sprintf("Select at most %d VMs.", wire.MaxPreview)}
	case verb == cluster.Migrate && q.FormValue("node") == "":
		return nil, problem{http.StatusBadRequest, "Choose the node to which the VMs should migrate. To empty a node, drain it."}
	}
	for _, service := range services {
		w, err := q.formAction(p, service)
		if err != nil {
			return nil, err
		}
		b = append(b, w)
	}
	return b, nil
}

// what describes the batch as one action on n VMs, such as "migrate 3 VMs to node2".
func (b batch) what(n int) action {
	w := b[0]
	w.What = vmOffer(w.Verb).describe(count(n, "VM"), w.Node)
	return w
}

// askForTarget shows the nodes to which the selected VMs can be migrated, and keeps the selection.
func (q *request) askForTarget(p picture) error {
	services := q.Form["service"]
	return q.show("choose target", "Migrate "+count(len(services), "VM"), false, p, struct {
		Services []string
		Names    string
		Columns  []column
	}{services, cluster.Abbreviate(services), p.columns()})
}

// trySeveral shows the dry run of a batch. The page's confirmation button submits only the actions that would
// succeed.
func (q *request) trySeveral(p picture) error {
	if q.FormValue("verb") == string(cluster.Migrate) && q.FormValue("node") == "" {
		return q.askForTarget(p)
	}
	b, err := q.formBatch(p)
	if err != nil {
		return err
	}
	page, err := q.previewBatch(p, b)
	if err != nil {
		return err
	}
	return q.show("try several", page.Title(), false, p, page)
}

// batchPreview is a batch with the answers of its dry run.
type batchPreview struct {
	action
	Previews  []preview
	Confirm   string // label of the button; empty if no action is possible
	Deadlines []string
	EffectsID string // covers only the actions that the button submits
}

// previewBatch performs the dry run of a batch.
func (q *request) previewBatch(p picture, b batch) (batchPreview, error) {
	var actions []wire.Action
	for _, w := range b {
		actions = append(actions, w.Action)
	}
	ctx, cancel := context.WithTimeout(q.Context(), previewTime)
	defer cancel()
	answers, err := q.session.cmand.Preview(ctx, actions)
	if err != nil {
		return batchPreview{}, problem{statusOf(err), "Cannot preview the action. " + explain(err)}
	}
	page := batchPreview{action: b.what(len(b))}
	var affected []string
	var submitted []wire.Answer
	for i, answer := range answers {
		one := preview{b[i], answer}
		page.Previews = append(page.Previews, one)
		if one.Possible() && !one.Needless(p.Status.Service(one.Service)) {
			affected, submitted = append(affected, one.Service), append(submitted, answer)
			page.Confirm = b.what(len(affected)).Title()
		}
	}
	if page.stops() {
		page.Deadlines = q.deadlines(p, affected, true)
	}
	page.EffectsID = effectsID(submitted...)
	return page, nil
}

// actOnSeveral performs a batch. It stops at the first failure, because the cause may harm the other VMs too.
func (q *request) actOnSeveral(p picture) error {
	b, err := q.formBatch(p)
	if err != nil {
		return err
	}
	if q.confirms() {
		page, err := q.previewBatch(p, b)
		if err != nil {
			return err
		}
		if q.outdated(page.EffectsID) {
			return q.askAgain("try several", page.Title(), p, page)
		}
	}
	return q.begin(b.what(len(b)).What, "/vms", func(ctx context.Context, c *wire.Client) (outcome, error) {
		all := outcome{text: cluster.Success.String()}
		for i, w := range b {
			end, err := w.run(ctx, c, p)
			if err != nil {
				end = outcome{failed: true, text: explain(err)}
			}
			if end.harmed {
				all = outcome{harmed: true, text: destroyedText, lines: append(all.lines, end.lines...)}
			}
			if !end.failed {
				continue
			}
			end.lines = append(all.lines, end.lines...)
			var rest []string
			for _, skipped := range b[i+1:] {
				rest = append(rest, skipped.Service)
			}
			if len(rest) > 0 {
				end.lines = append(end.lines, "Not attempted: "+strings.Join(rest, ", "))
			}
			end.text = fmt.Sprintf("%d of %d done. %s: %s", i, len(b), w.Service, end.text)
			return end, nil
		}
		return all, nil
	})
}
