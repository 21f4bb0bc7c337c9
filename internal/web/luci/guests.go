package luci

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/wait"
)

// guestLine is a row of the VMs page.
type guestLine struct {
	ID, Name     string
	Service      string // empty if the guest is not managed by the cluster
	State, Class string
	Node, Note   string
	Use          use
	Migration    *cluster.Migration
	Verbs        []offer
	IsVM         bool // the row is a <vm>, which can be released
	HasConsole   bool
}

// listVerbs are the actions that can be applied to a selection of VMs. Each row also offers them, except
// Freeze.
var listVerbs = []cluster.Verb{cluster.Migrate, cluster.Restart, cluster.Enable, cluster.Disable, cluster.Freeze, cluster.Unfreeze}

// guests serves the VMs page, which lists the cluster's VMs and the unmanaged libvirt domains.
func (q *request) guests() error {
	p := q.site.feed.withUsage(q.Context())
	all, filter := p.guestLines(), q.FormValue("filter")
	words := strings.Fields(strings.ToLower(filter))
	lines := slices.DeleteFunc(slices.Clone(all), func(g guestLine) bool { return !hasWords(words, g.Name, g.State, g.Node, g.Note) })
	order := orderOf(q.FormValue("sort"), q.FormValue("order"))
	order.sort(lines)
	consoles := q.offersConsole()
	if consoles {
		wait.Wake(q.site.feed.displaysWanted)
	}
	q.notice = selectionNotices[q.FormValue("missing")]
	var verbs []offer
	for _, v := range listVerbs {
		verbs = append(verbs, vmOffer(v))
	}
	return q.show("vms", "VMs", true, p, struct {
		Lines    []guestLine
		Total    int
		Filter   string
		Selected bool
		Columns  []column
		Verbs    []offer
		Consoles bool
		Order    guestOrder
	}{lines, len(all), filter, q.FormValue("select") != "", p.columns(), verbs, consoles, order})
}

// selectionNotices has the notice for each kind of checkbox of which an action needs at least one.
var selectionNotices = map[string]string{"service": "Select at least one managed VM.", "guest": "Select at least one unmanaged guest."}

// askForSelection leads back to the VMs page, which then says what to select.
func (q *request) askForSelection(kind string) error {
	q.redirect(link("/vms", "missing", kind))
	return nil
}

// guestLines returns the rows of the VMs page, sorted by name.
func (p picture) guestLines() (lines []guestLine) {
	columns := p.columns()
	short := map[string]string{}
	for _, c := range columns {
		short[c.Name] = c.Short
	}
	for _, r := range p.rows(func(s cluster.Service) bool { return len(s.Domains()) > 0 }) {
		g := guestLine{ID: r.Name, Name: strings.Join(r.Domains(), ", "), Service: r.Name, State: r.Label, Class: r.Class,
			Use: p.UseOf(r.Service), Migration: r.Migration, IsVM: r.IsVM(), HasConsole: r.IsVM() && r.Runs && !p.noDisplay[r.Name]}
		notes := r.Flags.Names()
		if r.Runs {
			g.Node = short[r.Node]
		}
		if note := r.GuestNote(); note != "" {
			notes = append(notes, note)
		}
		if r.Waits != "" {
			notes = append(notes, "may still be running on "+short[r.Waits])
		}
		if p.Protection != nil && slices.Contains(p.Protection.RunningDisabled, r.Name) {
			notes = append(notes, "started outside the cluster")
		}
		if len(r.VMs) > 0 {
			notes = append(notes, "in "+r.Name)
		}
		for _, v := range offered(r.Service).Usual {
			pointless := v.Verb == cluster.Disable && r.State == cluster.Disabled
			listed := slices.Contains(listVerbs, v.Verb) && v.Verb != cluster.Freeze
			if listed && !pointless || v.Verb == cluster.Resume {
				g.Verbs = append(g.Verbs, v)
			}
		}
		g.Note = strings.Join(notes, ", ")
		lines = append(lines, g)
	}
	for _, u := range p.unmanaged(p.Status.ManagedDomains()) {
		g := guestLine{ID: fmt.Sprintf("%s@%d", u.Name, u.NodeID), Name: u.Name, State: "shut off", Class: "off", Node: short[u.Node], Note: "unmanaged",
			Use: p.guestUse(u.NodeID, u.Size, u.Name)}
		switch {
		case p.Blind:
			g.State = unknown
		case u.Running:
			g.State, g.Class = "running", "busy"
		}
		lines = append(lines, g)
	}
	slices.SortStableFunc(lines, func(a, b guestLine) int { return compareNatural(a.Name, b.Name) })
	return lines
}

// protect adds the selected unmanaged VMs to the draft configuration and redirects to its review page. A VM
// that is not running gets autostart="0".
func (q *request) protect() error {
	p, _ := q.site.feed.now(q.Context())
	if len(q.PostForm["guest"]) == 0 {
		return q.askForSelection("guest")
	}
	unmanaged := p.unmanaged(p.Status.ManagedDomains())
	err := q.edit(func(editor *conf.Editor) error {
		rm, err := reach(editor.Root(), "rm")
		if err != nil {
			return err
		}
		for _, name := range q.PostForm["guest"] {
			found := slices.DeleteFunc(slices.Clone(unmanaged), func(g unmanagedGuest) bool { return g.Name != name })
			switch {
			case len(found) == 0 || !conf.ValidValue(name):
				return problem{http.StatusConflict, fmt.Sprintf("No node has an unmanaged guest %q.", name)}
			case len(found) > 1:
				return problem{http.StatusConflict, fmt.Sprintf("A guest named %q runs on both %s and %s. Stop or rename one of them first.", name, found[0].Node, found[1].Node)}
			}
			if _, drafted := rm.Find("vm", "name", name); drafted {
				continue
			}
			if vm := rm.AddLine("vm", conf.Attr{Key: "name", Value: name}); !found[0].Running {
				vm.Set("autostart", "0")
			}
		}
		return nil
	})
	if err == nil {
		q.redirect("/configuration/review")
	}
	return err
}
