package luci

import (
	"context"
	"net/http"
	"strings"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/proc"
)

// rebootForm is a request for a rolling reboot of one node, or of all if Node is empty.
type rebootForm struct {
	wire.RebootRequest
	Node string
	What string // short description, such as "reboot node1"
}

func (q *request) formReboot(p picture) (rebootForm, error) {
	f := rebootForm{Node: q.FormValue("node"), What: "reboot all nodes in turn"}
	f.IfNeeded, f.StopVMs = q.FormValue("if-needed") != "", q.FormValue("stop-vms") != ""
	if f.All = f.Node == ""; f.All {
		return f, nil
	}
	m, err := p.member(f.Node)
	f.Nodes, f.What = []cluster.NodeID{m.ID}, "reboot "+m.Name
	return f, err
}

// previewReboot shows the dry run of a rolling reboot.
func (q *request) previewReboot() error {
	p, _ := q.site.feed.now(q.Context())
	f, err := q.formReboot(p)
	if err != nil {
		return err
	}
	page, err := q.tryReboot(f)
	if err != nil {
		return err
	}
	return q.show("reboot", capitalized(f.What), false, p, page)
}

// rebootPreview is a rolling reboot with the answer of its dry run.
type rebootPreview struct {
	Form      rebootForm
	Answer    wire.Answer
	EffectsID string
}

func (q *request) tryReboot(f rebootForm) (rebootPreview, error) {
	ctx, cancel := context.WithTimeout(q.Context(), previewTime)
	defer cancel()
	f.DryRun = true
	answer, err := q.session.cmand.Reboot(ctx, f.RebootRequest)
	if err != nil {
		return rebootPreview{}, problem{http.StatusBadGateway, "Cannot preview the reboot. " + explain(err)}
	}
	if answer.Result == cluster.Denied {
		return rebootPreview{}, problem{http.StatusForbidden, "Only an administrator can reboot nodes."}
	}
	return rebootPreview{f, answer, effectsID(answer)}, nil
}

// reboot queues nodes for a rolling reboot, or cancels it. The Status page then shows the progress.
func (q *request) reboot() error {
	p, _ := q.site.feed.now(q.Context())
	f, err := q.formReboot(p)
	if err != nil {
		return err
	}
	if q.FormValue("cancel") != "" {
		f = rebootForm{RebootRequest: wire.RebootRequest{Cancel: true}, What: "cancel the rolling reboot"}
	}
	if q.confirms() {
		page, err := q.tryReboot(f)
		if err != nil {
			return err
		}
		if q.outdated(page.EffectsID) {
			return q.askAgain("reboot", capitalized(f.What), p, page)
		}
	}
	return q.begin(f.What, "/", func(ctx context.Context, c *wire.Client) (outcome, error) {
		answer, err := c.Reboot(ctx, f.RebootRequest)
		end := outcome{failed: answer.Result != cluster.Success, text: answer.Result.String()}
		if !end.failed && !f.Cancel {
			end.text = "queued"
		}
		end.lines = strings.FieldsFunc(answer.Problem, func(r rune) bool { return r == '\n' })
		return end, err
	})
}

// rebootsByPlan reports whether a node is expected to be away, because a rolling reboot is rebooting it.
func (p picture) rebootsByPlan(id cluster.NodeID) bool {
	pending := p.Status.Reboot.Pending()
	away := len(pending) > 0 && pending[0].ID == id && pending[0].Step == cluster.RebootRebooting
	return away && p.Status.Reboot.Incident == nil
}

// hookLog shows the output of a node's upgrade hooks.
func (q *request) hookLog() error {
	p, _ := q.site.feed.now(q.Context())
	m, err := p.member(q.FormValue("node"))
	if err != nil {
		return err
	}
	text, err := q.session.cmand.HookLog(q.Context(), m.Name)
	if err != nil {
		return problem{statusOf(err), explain(err)}
	}
	return q.show("hook log", "Upgrade log of "+m.Name, false, p, proc.Plain(text))
}
