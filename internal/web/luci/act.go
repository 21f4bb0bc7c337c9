package luci

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// action is a cluster action requested by a form, with the texts that describe it.
type action struct {
	wire.Action
	What  string // short description, such as "drain node1"
	Offer offer
	Node  string
	Next  string // URL to redirect to afterwards
	List  bool   // true if the form came from the VM list page
}

// formAction builds the action that the submitted form requests for one service. A form may name several.
func (q *request) formAction(p picture, service string) (action, error) {
	verb, node := cluster.Verb(q.FormValue("verb")), q.FormValue("node")
	o := verb.Info()
	if o.Verb == "" {
		return action{}, problem{http.StatusBadRequest, fmt.Sprintf("Unknown action %q.", verb)}
	}
	w := action{Action: wire.Action{Verb: verb}, Offer: plainOffer(verb), Next: "/"}
	w.What = w.Offer.Name()
	if o.Scope == cluster.ServiceScope {
		if service == "" {
			return action{}, problem{http.StatusBadRequest, "Select at least one managed VM or service."}
		}
		s, err := p.find(service)
		if err != nil {
			return action{}, err
		}
		service = s.Name
		w.Service, w.Next = service, link("/service", "name", service)
		w.Offer = offerFor(verb, s)
		w.What = w.Offer.describe(service, "")
		w.List = q.FormValue("list") != ""
		if w.List {
			w.Next = "/vms"
		}
		// The cluster also chooses for a list, because all its VMs would otherwise start on luci's node.
		w.ByDomain = verb == cluster.Enable && node == "" && (w.List || s.Domain != "")
	}
	if o.Scope == cluster.NodeScope || o.Target && node != "" {
		m, err := p.member(node)
		if err != nil {
			return action{}, err
		}
		w.Target, w.Node = m.ID, m.Name
		if o.Scope == cluster.NodeScope {
			w.What += " " + m.Name
			w.Next = link("/node", "name", m.Name)
		} else {
			w.What = w.Offer.describe(service, m.Name)
		}
	}
	return w, nil
}

// stops reports whether the action shuts a running guest down.
func (w action) stops() bool {
	return slices.Contains([]cluster.Verb{cluster.Disable, cluster.Stop, cluster.Restart, cluster.Relocate}, w.Verb)
}

// Title returns the field What with its first letter in uppercase.
func (w action) Title() string { return capitalized(w.What) }

// previewTime is the timeout of a dry run, which includes the readiness check on all nodes.
const previewTime = replyTime - statusTimeout

// preview is an action with the answer of its dry run.
type preview struct {
	action
	wire.Answer
}

// Possible reports whether the action is expected to succeed.
func (p preview) Possible() bool {
	return p.Result == cluster.Success || p.Result == cluster.AlreadyRunning
}

// EffectsID identifies the expected result and steps.
func (p preview) EffectsID() string { return effectsID(p.Answer) }

// Refusal says why the action is not possible. The text of the result Failure says nothing.
func (p preview) Refusal() string {
	if p.Result == cluster.Failure && p.Problem != "" {
		return p.Problem
	}
	return strings.TrimSpace(p.Result.String() + "\n" + p.Problem)
}

// Needless reports whether the service already is as the action would leave it.
func (p preview) Needless(s cluster.Service) bool {
	frozen := s.Flags&cluster.Frozen != 0
	switch p.Verb {
	case cluster.Enable:
		return s.State == cluster.Started
	case cluster.Disable:
		return s.State == cluster.Disabled
	case cluster.Migrate:
		return s.Owner == p.Target
	}
	return p.Verb == cluster.Freeze && frozen || p.Verb == cluster.Unfreeze && !frozen
}

// try shows the confirmation page of an action: its expected result, with the reasons for each node. It
// changes nothing.
func (q *request) try() error {
	p, _ := q.site.feed.now(q.Context())
	service := q.FormValue("service")
	if service == "" && q.FormValue("list") != "" {
		return q.askForSelection("service")
	}
	if guests := q.Form["guest"]; len(guests) > 0 {
		q.notice = "Left out, because the cluster does not manage them: " + cluster.Abbreviate(guests) + "."
	}
	if len(q.Form["service"]) > 1 {
		return q.trySeveral(p)
	}
	w, err := q.formAction(p, service)
	if err != nil {
		return err
	}
	one, err := q.preview(p, w)
	if err != nil {
		return err
	}
	return q.show("try", one.Title(), false, p, one)
}

// preview performs the dry run of an action.
func (q *request) preview(p picture, w action) (preview, error) {
	ctx, cancel := context.WithTimeout(q.Context(), previewTime)
	defer cancel()
	a := w.Action
	a.DryRun = true
	answer, err := q.session.cmand.Act(ctx, a)
	if err != nil {
		return preview{}, problem{http.StatusBadGateway, "Cannot preview the action. " + explain(err)}
	}
	if answer.Result == cluster.Denied {
		return preview{}, problem{http.StatusForbidden, "You have read-only access. To operate services, join the group cluster and log in again."}
	}
	if w.Verb == cluster.Migrate && w.Target == 0 { // the confirmation names the node that the manager has chosen
		if answer.DryRun == nil || answer.DryRun.Target == 0 {
			return preview{}, problem{http.StatusConflict, "Cannot migrate " + w.Service + ": no other node is eligible. See Placement on its page."}
		}
		w.Target, w.Node = answer.DryRun.Target, p.NodeName(answer.DryRun.Target)
		w.What = w.Offer.describe(w.Service, w.Node)
	}
	if cost := p.Status.MaintenanceCost(); w.Verb == cluster.MaintenanceOn && cost != "" && answer.DryRun != nil {
		answer.DryRun.Warnings = append(answer.DryRun.Warnings, cost)
	}
	if w.stops() && answer.DryRun != nil {
		answer.DryRun.Warnings = append(answer.DryRun.Warnings, q.deadlines(p, []string{w.Service}, true)...)
	}
	return preview{w, answer}, nil
}

// act performs the action that the form requests, as a background task.
func (q *request) act() error {
	p, _ := q.site.feed.now(q.Context())
	if len(q.Form["service"]) > 1 {
		return q.actOnSeveral(p)
	}
	w, err := q.formAction(p, q.FormValue("service"))
	if err != nil {
		return err
	}
	if q.confirms() {
		one, err := q.preview(p, w)
		if err != nil {
			return err
		}
		if q.outdated(one.EffectsID()) {
			return q.askAgain("try", one.Title(), p, one)
		}
	}
	return q.begin(w.What, w.Next, func(ctx context.Context, c *wire.Client) (outcome, error) { return w.run(ctx, c, p) })
}

const destroyedText = "Done, but not every guest has shut down by itself"

func (w action) run(ctx context.Context, c *wire.Client, p picture) (outcome, error) {
	answer, err := c.Act(ctx, w.Action)
	if err != nil {
		return outcome{}, err
	}
	end := outcome{failed: answer.Result.ExitStatus() != 0, text: answer.Result.String()}
	if answer.Problem != "" {
		end.lines = strings.Split(answer.Problem, "\n")
	}
	if answer.Warnings != "" {
		end.lines = append(end.lines, strings.Split(strings.TrimSpace(answer.Warnings), "\n")...)
	}
	if answer.Destroyed && !end.failed {
		end.harmed, end.text = true, destroyedText
	}
	if answer.Owner != 0 && !end.failed && !w.Verb.ControlsGuest() {
		end.text += ", now running on " + p.NodeName(answer.Owner)
	}
	return end, nil
}

// abort cancels a running migration.
func (q *request) abort() error {
	p, _ := q.site.feed.now(q.Context())
	s, err := p.find(q.PostFormValue("service"))
	if err != nil {
		return err
	}
	return q.begin("cancel the migration of "+s.Name, link("/service", "name", s.Name), func(ctx context.Context, c *wire.Client) (outcome, error) {
		return outcome{text: "the VM keeps running on " + p.NodeName(s.Owner)}, c.AbortMigration(ctx, s.Name)
	})
}

// checkFenceDevices tests all fence devices by querying their status.
func (q *request) checkFenceDevices() error {
	return q.begin("test all fence devices", "/fencing", func(ctx context.Context, c *wire.Client) (outcome, error) {
		answer, err := c.CheckFenceDevices(ctx, wire.FenceDeviceCheck{All: true})
		if err != nil {
			return outcome{}, err
		}
		end, failed, untested := outcome{}, 0, 0
		for _, r := range answer.Runs {
			line := fmt.Sprintf("%s by %s, from %s: %s", r.Node, cmp.Or(r.Name, r.Agent), r.From, r.Result)
			if !r.OK() {
				failed++
				line += ": " + cluster.FenceCause(r.Error)
			}
			if r.Result == wire.StatusUnsupported {
				untested++
			}
			end.lines = append(end.lines, line)
		}
		for _, n := range answer.Silent {
			failed++
			end.lines = append(end.lines, n.Node+" did not run the test: "+n.Problem)
		}
		tests := len(answer.Runs) + len(answer.Silent)
		end.failed, end.text = failed > 0, fmt.Sprintf("%d of %d tests passed", tests-failed-untested, tests)
		if untested > 0 {
			end.text += fmt.Sprintf("; %d could not run, because the fence agent has no status action", untested)
		}
		return end, nil
	})
}

// acknowledge records the user's confirmation that a node is powered off. The user must type the node's name.
func (q *request) acknowledge() error {
	p, _ := q.site.feed.now(q.Context())
	node := q.PostFormValue("node")
	m, err := p.member(node)
	if err != nil {
		return err
	}
	if !p.Status.AwaitsFencing(m.ID) {
		return problem{http.StatusConflict, node + " is not waiting to be fenced."}
	}
	if err := q.typed(node); err != nil {
		return err
	}
	if l := q.lossOf(p, m); q.outdated(l.EffectsID()) {
		return q.askAgain("ack again", "Confirm that "+node+" is powered off", p, l)
	}
	return q.begin("confirm that "+node+" is powered off", "/fencing", func(ctx context.Context, c *wire.Client) (outcome, error) {
		return outcome{text: "Marked as fenced"}, c.AckFence(ctx, node)
	})
}

// fence fences a node by trying its fence methods in order. Power fencing kills everything running on it.
func (q *request) fence() error {
	p, _ := q.site.feed.now(q.Context())
	m, err := p.member(q.PostFormValue("node"))
	if err != nil {
		return err
	}
	if m.Local {
		return problem{http.StatusConflict, m.Name + " runs this luci and cannot fence itself. Use luci on another node, or reboot the node from its shell."}
	}
	if err := q.typed(m.Name); err != nil {
		return err
	}
	if l := q.lossOf(p, m); q.outdated(l.EffectsID()) {
		return q.askAgain("fence again", "Fence "+m.Name, p, l)
	}
	return q.begin("fence "+m.Name, link("/node", "name", m.Name), func(ctx context.Context, c *wire.Client) (outcome, error) {
		answer, err := c.Fence(ctx, wire.FenceRequest{Node: m.Name, Action: wire.FenceOff})
		if err != nil {
			return outcome{}, err
		}
		end := outcome{failed: answer.Result != wire.FenceSuccess, text: string(answer.Result)}
		for _, r := range answer.Runs {
			end.lines = append(end.lines, strings.TrimSuffix(fmt.Sprintf("%s: %s: %s", cmp.Or(r.Name, r.Agent), r.Result, cluster.FenceCause(r.Error)), ": "))
		}
		if answer.Problem != "" {
			end.lines = append(end.lines, answer.Problem)
		}
		return end, nil
	})
}

// typed returns an error unless the user has confirmed an irreversible action by typing the given name, which
// is that of a node or of the cluster.
func (q *request) typed(name string) error {
	if typed := strings.TrimSpace(q.PostFormValue("typed")); typed != name {
		return problem{http.StatusBadRequest, fmt.Sprintf("Nothing was changed because you typed %q. To confirm, type the name %s.", typed, name)}
	}
	return nil
}

// leave makes the node on which luci runs leave the cluster. Only the local cmand can be asked to leave.
func (q *request) leave() error {
	p, _ := q.site.feed.now(q.Context())
	m, err := p.member(q.PostFormValue("node"))
	if err != nil {
		return err
	}
	if !m.Local {
		return problem{http.StatusConflict, m.Name + " is not the local node. Use luci on that node, or run cman_tool leave there."}
	}
	if err := q.typed(m.Name); err != nil {
		return err
	}
	return q.begin("stop cmand on "+m.Name, link("/node", "name", m.Name), func(ctx context.Context, c *wire.Client) (outcome, error) {
		err := c.LeaveCluster(ctx, wire.Leaving{})
		if errors.Is(err, &wire.Refusal{Code: wire.Busy}) {
			return outcome{failed: true, text: "refused because services are running; drain the node first"}, nil
		}
		return outcome{text: "cmand is stopping"}, err
	})
}
