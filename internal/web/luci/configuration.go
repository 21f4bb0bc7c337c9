package luci

import (
	"context"
	"crypto/sha256"
	"errors"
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
	d, root, err := q.drafted()
	if err != nil {
		return err
	}
	p, _ := q.site.feed.now(q.Context())
	page := struct {
		Draft    review
		Sections []section
		Rest     []branch
		Past     []pushed
	}{}
	if page.Draft, err = p.review(d, q.site.agents.resources(q.Context())); err != nil {
		return err
	}
	secrets := secretsOf(string(d.text))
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
	past, _ := q.past("")
	for _, v := range slices.Backward(versions) {
		page.Past = append(page.Past, pushed{v, author(past, v.Version)})
	}
	return q.show("configuration", "Configuration", false, p, page)
}

// texts holds the template data of the XML editor page.
type texts struct {
	Text    string // the draft's XML, with passwords masked
	Seen    string // digest of the draft that the page was rendered from
	Faults  conf.Faults
	Notices string
}

// text shows the draft in the XML editor.
func (q *request) text() error {
	d, err := q.draft()
	if err != nil {
		return err
	}
	return q.showText(d, string(d.text), nil, "")
}

func (q *request) showText(d draft, text string, faults conf.Faults, output string) error {
	q.session.mu.Lock()
	q.session.shown = d.text
	masked := q.session.masker.mask(text)
	q.session.mu.Unlock()
	p, _ := q.site.feed.now(q.Context())
	return q.show("text", "Edit cluster.conf", false, p, texts{masked, fmt.Sprintf("%x", digest(d.text)), faults, output})
}

func digest(text []byte) []byte {
	sum := sha256.Sum256(text)
	return sum[:8]
}

// write saves the text from the XML editor in the draft. It merges changes that were made to the draft after
// the editor was opened.
func (q *request) write() error {
	d, err := q.draft()
	if err != nil {
		return err
	}
	typed := strings.ReplaceAll(q.PostFormValue("text"), "\r\n", "\n")
	q.session.mu.Lock()
	shown := q.session.shown
	text, err := q.session.masker.unmask(typed)
	q.session.mu.Unlock()
	if err != nil {
		return q.showText(d, typed, nil, err.Error())
	}
	if _, err := conf.Edit("cluster.conf", []byte(text)); err != nil {
		faults, _ := errors.AsType[conf.Faults](err)
		return q.showText(d, text, faults, "")
	}
	next := []byte(text)
	if seen := q.PostFormValue("seen"); seen != fmt.Sprintf("%x", digest(d.text)) {
		if seen != fmt.Sprintf("%x", digest(shown)) {
			return q.showText(d, text, nil, "The configuration changed after you opened the editor. Your text is below. Submitting it again overwrites the other changes.")
		}
		var conflicts []string
		if next, conflicts, err = merge(shown, next, d.text); err != nil {
			return err
		}
		for _, c := range conflicts {
			d.notices = append(d.notices, "Review this conflict: "+c)
		}
	}
	d.text = next
	q.keep(d)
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

// back starts a rollback: it makes an older version the draft.
func (q *request) back() error {
	n, err := strconv.Atoi(q.PostFormValue("version"))
	if err != nil || n < 1 {
		return problem{http.StatusBadRequest, fmt.Sprintf("%q is not a configuration version.", q.PostFormValue("version"))}
	}
	now, err := q.configVersion(0)
	if err != nil {
		return err
	}
	old, err := q.configVersion(n)
	if err != nil {
		return err
	}
	doc, err := conf.Parse("cluster.conf", old.Text)
	if err != nil {
		return err
	}
	q.keep(draft{base: now.Version, before: now.Text, text: doc.WithVersion(now.Version), notices: []string{fmt.Sprintf("This restores version %d under a new version number.", n)}})
	q.redirect("/configuration/review")
	return nil
}
