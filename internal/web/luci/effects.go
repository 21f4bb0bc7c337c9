package luci

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// The form of a confirmation carries a digest of the effects that its page has shown. The handler repeats the
// forecast, and acts only if the digest is the same.

const effectsChanged = "Nothing was done, because the effects have changed since the preview. Check them, and confirm again."

// confirms reports whether the submitted form has come from a preview.
func (q *request) confirms() bool { return q.PostFormValue("effects") != "" }

// outdated reports whether the submitted form has shown other effects than those with the ID `current`.
func (q *request) outdated(current string) bool {
	return q.confirms() && q.PostFormValue("effects") != current
}

// askAgain shows a confirmation page with its new effects.
func (q *request) askAgain(name, title string, p picture, page any) error {
	q.notice = effectsChanged
	return q.show(name, title, false, p, page)
}

// effectsID identifies the results and steps of dry runs. It ignores their warnings, and the order of the steps.
func effectsID(answers ...wire.Answer) string {
	var text strings.Builder
	for _, a := range answers {
		fmt.Fprintln(&text, a.Result)
		if t := a.DryRun; t != nil {
			fmt.Fprintln(&text, slices.Sorted(slices.Values(t.Steps)), t.Later)
		}
	}
	return digest(text.String())
}

// EffectsID identifies the effects of the push.
func (r review) EffectsID() string { return digest(fmt.Sprint(r.Effects)) }

// loss is the forecast for the fencing of a node, with the data of the forms that confirm it.
type loss struct {
	Node, Token string
	Fenceable   bool // the user can fence the node from this luci
	Unknown     bool // cmand gave no forecast
	Outcomes    []lossOutcome
}

// lossOutcome lists the services that share a fate.
type lossOutcome struct {
	Text, Cause string
	services    []string
}

// Names returns all services, because an administrator must be able to find each one.
func (o lossOutcome) Names() string { return strings.Join(o.services, ", ") }

// EffectsID identifies the fates. It ignores their causes.
func (l loss) EffectsID() string {
	var fates []string
	for _, o := range l.Outcomes {
		for _, service := range o.services {
			fates = append(fates, o.Text+service)
		}
	}
	slices.Sort(fates)
	return digest(fmt.Sprint(l.Unknown, fates))
}

// lossOf asks cmand what follows the fencing of a node. It asks only if the user can fence the node, or can confirm
// that it is off.
func (q *request) lossOf(p picture, m cluster.Member) loss {
	l, st := loss{Node: m.Name, Token: q.session.token}, p.Status
	present := m.Online || st.AwaitsFencing(m.ID)
	if m.Local || !present || q.session.may(q.Context(), q.site.now()) < wire.Configure {
		return l
	}
	l.Fenceable = !slices.ContainsFunc(st.Fencing, func(f cluster.Fencing) bool { return f.Node == m.ID && f.NoDevice })
	var up []string
	for _, c := range p.columns() {
		if c.Online && c.Configured && c.ID != m.ID && !st.AwaitsFencing(c.ID) {
			up = append(up, c.Name)
		}
	}
	ctx, cancel := context.WithTimeout(q.Context(), 2*statusTimeout)
	defer cancel()
	f, err := q.session.cmand.WhatIf(ctx, up)
	l.Unknown = err != nil
	for _, fate := range f.Fates {
		text, cause := p.afterLoss(m.ID, f, fate)
		if text == "" {
			continue
		}
		i := slices.IndexFunc(l.Outcomes, func(o lossOutcome) bool { return o.Text == text && o.Cause == cause })
		if i < 0 {
			i, l.Outcomes = len(l.Outcomes), append(l.Outcomes, lossOutcome{Text: text, Cause: cause})
		}
		l.Outcomes[i].services = append(l.Outcomes[i].services, fate.Service)
	}
	return l
}

// afterLoss words the fate of a service after the loss of a node. The text is empty if the service is not affected.
func (p picture) afterLoss(id cluster.NodeID, f cluster.Forecast, fate cluster.Fate) (text, cause string) {
	s := p.Status.Service(fate.Service)
	onNode := s.Owner == id || s.State == cluster.Recoverable && s.LastOwner == id
	starts := slices.ContainsFunc(f.Steps, func(e cluster.Entry) bool { return e.Service == s.Name && e.What == cluster.EntryStart })
	cause = strings.TrimSuffix(fate.Problem, ".")
	if !f.Quorate && cause == "" {
		cause = "the remaining nodes have no quorum"
	}
	switch runs := fate.State == cluster.Started; {
	case onNode && runs, runs && starts && s.State == cluster.Started:
		return "Will restart on " + p.NodeName(fate.Owner), cause
	case onNode:
		return "Will stay down", cause
	case !runs && s.State == cluster.Started:
		return "Will also be stopped", cause
	case runs && starts && s.State == cluster.Stopped:
		return "Will be started on " + p.NodeName(fate.Owner), cause
	}
	return "", ""
}
