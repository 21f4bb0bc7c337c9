package luci

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/conf"
)

// section is a part of the configuration page, with the element types that can be added to it.
type section struct {
	Title, ElementPath string
	Add                []string
	Branches           []branch
}

// pushed describes a configuration version that is or was active.
type pushed struct {
	wire.ConfigEntry
	By string // the user who activated it, if the history records that
}

// configuration shows the draft (this session's edited cluster.conf) by section, and the earlier versions.
func (q *request) configuration() error {
	d, _, editor, err := q.editor()
	if err != nil {
		return err
	}
	root := editor.Root()
	p, _ := q.site.feed.now(q.Context())
	page := struct {
		Draft    review
		Sections []section
		Rest     []branch
		Past     []pushed
	}{}
	page.Draft, err = d.review(q.site.agents.resources(q.Context()))
	if err != nil {
		return err
	}
	secrets := redactorOf(d.before, d.text)
	page.Sections = []section{
		{Title: "Nodes", ElementPath: "clusternodes", Add: []string{"clusternode"}},
		{Title: "VMs and services", ElementPath: "rm", Add: []string{"vm", "service"}},
		{Title: "Failover domains", ElementPath: "rm/failoverdomains", Add: []string{"failoverdomain"}},
		{Title: "Fence devices", ElementPath: "fencedevices", Add: []string{"fencedevice"}},
		{Title: "Shared resources", ElementPath: "rm/resources"},
	}
	for i := range page.Sections {
		s := &page.Sections[i]
		if e, err := find(root, s.ElementPath); err == nil {
			s.Branches = branches(e, s.ElementPath, secrets)
		}
		if s.ElementPath == "rm" {
			s.Branches = slices.DeleteFunc(s.Branches, func(b branch) bool { return b.Tag != "vm" && b.Tag != "service" })
		}
	}
	settings := []string{"cman", "totem", "fence_daemon", "rm"}
	for _, optional := range []string{"quorumd", "arbiter", "dlm", "logging"} {
		if _, present := root.First(optional); present {
			settings = append(settings, optional)
		}
	}
	for _, name := range settings {
		b := branch{Tag: name, ElementPath: name}
		if displayName(name) != name { // the man pages use the tag
			b.Name = "(" + name + ")"
		}
		for _, one := range branches(root, "", secrets) {
			if one.Tag == name {
				b.Summary = one.Summary
			}
		}
		page.Rest = append(page.Rest, b)
	}
	ctx, cancel := context.WithTimeout(q.Context(), statusTimeout)
	defer cancel()
	versions, _ := q.site.feed.cmand.ConfigHistory(ctx) // after an error, no rollback is offered
	past, _ := q.past()
	for _, v := range slices.Backward(versions) {
		for i, change := range v.Changes {
			v.Changes[i] = secrets(change)
		}
		page.Past = append(page.Past, pushed{v, author(past, v.Version)})
	}
	return q.show("configuration", "Configuration", false, p, page)
}

// texts holds the template data of the XML editor page.
type texts struct {
	Text     string // the draft's XML with passwords masked, or what the user has typed
	Seen     string // see origin.seen
	Problems []string
}

// LineNumbers numbers the lines of the text, and spare ones, so that the text never scrolls apart from its numbers.
func (t texts) LineNumbers() (all []int) {
	for i := range strings.Count(t.Text, "\n") + 100 {
		all = append(all, i+1)
	}
	return all
}

// text shows the draft in the XML editor.
func (q *request) text() error {
	d, err := q.draft()
	if err != nil {
		return err
	}
	q.session.mu.Lock()
	base := q.session.masker.mask(string(d.before)) // first, so that a later session can number its passwords alike
	masked := q.session.masker.mask(string(d.text), d.before)
	q.session.mu.Unlock()
	return q.showText(texts{Text: masked, Seen: q.open(d, base)})
}

func (q *request) showText(t texts) error {
	p, _ := q.site.feed.now(q.Context())
	return q.show("text", "Edit cluster.conf", false, p, t)
}

// typedText returns the submitted content of the XML editor.
func (q *request) typedText() string {
	return strings.ReplaceAll(q.PostFormValue("text"), "\r\n", "\n")
}

const retypeText = "Type each password again that is now " + conf.Redacted + ". A password is never sent back to the browser."

// returnText shows the XML editor again as it was submitted, but without the typed passwords.
func (q *request) returnText(why error) error {
	t := texts{textWithoutPasswords(q.typedText()), q.PostFormValue("seen"), strings.Split(why.Error(), "\n")}
	if strings.Contains(t.Text, retypeValue) {
		t.Problems = append(t.Problems, retypeText)
	}
	return q.showText(t)
}

// write saves the text from the XML editor in the draft.
func (q *request) write() error {
	d, err := q.draft()
	if err != nil {
		return err
	}
	o, err := q.origin(d)
	if err != nil {
		return err
	}
	// Parse the text while it is masked, because a syntax error can quote any part of it.
	if _, err := conf.Parse("cluster.conf", []byte(q.typedText())); err != nil {
		return err
	}
	q.session.mu.Lock()
	text, err := o.masker.unmask(q.typedText())
	q.session.mu.Unlock()
	if err != nil {
		return err
	}
	if err := q.apply(d, o, []byte(text)); err != nil {
		return err
	}
	q.redirect("/configuration/review")
	return nil
}

// review shows the draft's changes, errors and warnings before the user activates (pushes) it.
func (q *request) review() error {
	_, r, err := q.reviewed()
	if err != nil {
		return err
	}
	return q.showReview(r)
}

func (q *request) showReview(r review) error {
	p, _ := q.site.feed.now(q.Context())
	return q.show("review", fmt.Sprintf("Review configuration version %d", r.Next), false, p, r)
}

// back starts a rollback: it makes an older version the draft. It asks before it replaces a draft with changes.
func (q *request) back() error {
	n, err := strconv.Atoi(q.PostFormValue("version"))
	if err != nil || n < 1 {
		return problem{http.StatusBadRequest, fmt.Sprintf("%q is not a configuration version.", q.PostFormValue("version"))}
	}
	d, err := q.draft()
	if err != nil {
		return err
	}
	if d.changed() && q.PostFormValue("discard") != d.id() {
		p, _ := q.site.feed.now(q.Context())
		r, err := d.review(q.site.agents.resources(q.Context()))
		if err != nil {
			return err
		}
		return q.show("roll back", fmt.Sprintf("Roll back to version %d", n), false, p, struct {
			Draft   review
			Version int
		}{r, n})
	}
	old, err := q.configVersion(n)
	if err != nil {
		return err
	}
	doc, err := conf.Parse("cluster.conf", old.Text)
	if err != nil {
		return err
	}
	q.keep(draft{base: d.base, before: d.before, text: doc.WithVersion(d.base), notices: []string{fmt.Sprintf("This restores version %d under a new version number.", n)}})
	q.redirect("/configuration/review")
	return nil
}
