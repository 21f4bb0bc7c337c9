package luci

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/model/conf"
)

// branch is a cluster.conf element with its descendants, prepared for display.
type branch struct {
	Tag, Name   string
	ElementPath string // path of the element; see `elementPath` for the format
	Summary     string // summary of its attributes, without secrets
	Plain       bool   // the element has no attributes and only groups its children
	Children    []branch
}

// elementPath returns the path of element e, such as rm/service=files/fs=data. `above` is the path of the parent.
// If siblings have the same tag and name, the second gets the suffix ",2", the third ",3", and so on.
func elementPath(parent conf.Element, above string, e conf.Element) string {
	step, n := e.Name(), 0
	id := identity(e)
	if id != "" {
		step += "=" + url.PathEscape(id)
	}
	for _, other := range parent.All(e.Name()) {
		if identity(other) == id {
			n++
		}
		if other == e {
			break
		}
	}
	if n > 1 {
		step += "," + strconv.Itoa(n)
	}
	return strings.TrimPrefix(above+"/"+step, "/")
}

// displayName returns the display name of an element type.
func displayName(tag string) string {
	return cmp.Or(map[string]string{"clusternode": "node", "failoverdomainnode": "node", "failoverdomain": "failover domain", "fencedevice": "fence device",
		"method": "fence method", "vm": "VM", "altname": "redundant link", "ip": "IP address", "fs": "file system",
		"cman": "quorum and network", "totem": "membership protocol", "fence_daemon": "fencing delays", "rm": "placement and recovery",
		"quorumd": "quorum disk or witness", "dlm": "lock manager"}[tag], tag)
}

// find returns the element at a path, in the format that `path` returns.
func find(root conf.Element, path string) (conf.Element, error) {
	e := root
	for step := range strings.SplitSeq(path, "/") {
		if step == "" {
			continue
		}
		step, number, _ := strings.Cut(step, ",")
		tag, id, _ := strings.Cut(step, "=")
		id, err := url.PathUnescape(id)
		alike := slices.DeleteFunc(e.All(tag), func(c conf.Element) bool { return identity(c) != id })
		n := max(1, conf.Atoi(number))
		if err != nil || len(alike) < n {
			return e, problem{http.StatusNotFound, strings.TrimSpace(fmt.Sprintf("The configuration has no %s %s at this location. It may have been removed or renamed.", tag, id))}
		}
		e = alike[n-1]
	}
	return e, nil
}

// branches returns the children of the element e. `at` is the path of e. A <fence> child is replaced by its
// own children.
func branches(e conf.Element, at string, secrets redactor) (all []branch) {
	for _, c := range e.Elements() {
		b := branch{Tag: c.Name(), Name: identity(c), ElementPath: elementPath(e, at, c), Plain: len(c.Attrs()) == 0}
		b.Children = branches(c, b.ElementPath, secrets)
		if c.Name() == "fence" {
			all = append(all, b.Children...)
			continue
		}
		b.Summary = attributeSummary(c, secrets)
		all = append(all, b)
	}
	return all
}

// shownAttributes is the number of attributes in the summary of an element.
const shownAttributes = 4

// attributeSummary lists the first attributes of an element, except its name and its secrets, and counts the others.
func attributeSummary(e conf.Element, secrets redactor) string {
	var words []string
	hidden := 0
	for _, a := range e.Attrs() {
		switch {
		case slices.Contains(identityKeys, a.Key) && a.Value == identity(e):
		case len(words) == shownAttributes || isSecret(secrets, e.Name(), a.Key, a.Value):
			hidden++
		default:
			words = append(words, a.Key+" "+a.Value)
		}
	}
	switch {
	case hidden > 0 && len(words) > 0:
		words = append(words, fmt.Sprintf("and %d more", hidden))
	case hidden > 0:
		words = append(words, count(hidden, "hidden attribute"))
	}
	return strings.Join(words, ", ")
}

// edit applies a change to the origin of the submitted form, and merges the result into the draft.
func (q *request) edit(change func(*conf.Editor) error) error {
	d, o, e, err := q.editor()
	if err != nil {
		return err
	}
	if err := change(e); err != nil {
		return err
	}
	return q.apply(d, o, e.Bytes())
}

// editor returns the draft, and the origin of the submitted form with an editor for it. If no form was submitted, the
// draft is the origin.
func (q *request) editor() (d draft, o origin, e *conf.Editor, err error) {
	d, err = q.draft()
	if err != nil {
		return d, o, nil, err
	}
	o, err = q.origin(d)
	if err != nil {
		return d, o, nil, err
	}
	e, err = conf.Edit("cluster.conf", o.text)
	if err != nil {
		return d, o, nil, problem{http.StatusConflict, err.Error() + ". Correct it in the XML editor."}
	}
	return d, o, e, nil
}

// form is the data of an element's edit page.
type form struct {
	// At is the element's path. When a child is being added, New is the child's tag, and In is the tag of the
	// wrapper element that will contain it, if any.
	At, New, In string
	Tag, Name   string
	Meaning     string
	Choose      bool // the user must first choose the fence agent or device
	Fields      []field
	Rare        []field
	Children    []branch
	Additions   []addition
	Unmanaged   []unmanagedGuest // unmanaged guests, offered as choices when a VM is added
	Above       string           // path of the parent element
	Draft       review
	Seen        string // see origin.seen
	Problem     error  // why the submitted form is shown again
	Other       field  // the freely named attribute of that form
}

// element shows the form for editing an existing element or adding a new one.
func (q *request) element() error { return q.showElement(nil) }

// showElement shows an element's form. A submitted form keeps its origin and its values, and `why` it was refused.
func (q *request) showElement(why error) error {
	d, o, editor, err := q.editor()
	if err != nil {
		return err
	}
	root := editor.Root()
	f := form{At: q.FormValue("at"), New: q.FormValue("new"), In: q.FormValue("in"), Seen: cmp.Or(o.seen, q.open(d, "")), Problem: why}
	e, err := find(root, f.At)
	if err != nil && strings.ContainsAny(f.At, "=,") {
		return err
	}
	wrong, _ := errors.AsType[fieldErrors](why)
	var attrs []conf.Attr
	secrets := redactorOf(d.before, d.text, o.text)
	known := &q.site.agents
	if f.New != "" {
		f.Tag, f.Above = f.New, f.At
		attrs = proposed(root, f.New, q.Form)
		undecided := f.New == "fencedevice" && q.FormValue("agent") == "" || f.New == "device" && q.FormValue("name") == ""
		f.Choose = undecided && why == nil
	} else {
		steps := strings.Split(f.At, "/")
		f.Tag, _, _ = strings.Cut(steps[len(steps)-1], "=")
		f.Tag = strings.Split(f.Tag, ",")[0]
		f.Above = strings.Join(steps[:len(steps)-1], "/")
		if err == nil { // a section such as totem may not exist yet
			f.Name, attrs, f.Children = identity(e), e.Attrs(), branches(e, f.At, secrets)
		}
		if f.At == "" {
			f.Tag, f.Children = "cluster", nil
		} else {
			f.Additions = known.additions(q.Context(), f.Tag)
		}
		if f.Tag == "vm" && !slices.ContainsFunc(f.Children, func(b branch) bool { return b.Tag != "action" }) {
			f.Additions = nil // a VM with a child resource cannot migrate; the XML editor can still add one
		}
	}
	if i := slices.IndexFunc(conf.Rules(), func(r conf.Rule) bool { return r.Element == f.Tag }); i >= 0 {
		f.Meaning = conf.Rules()[i].Meaning
	}
	secret := func(key, value string) bool { return value == conf.Redacted || isSecret(secrets, f.Tag, key, value) }
	f.Other = otherField(q.PostForm, wrong, secret)
	for _, one := range known.fields(q.Context(), root, f.Tag, attrs) {
		one.Secret = secret(one.Name, one.Value)
		if one.Secret {
			one.Value = ""
		}
		if f.New == "" { // in a new element, even a proposed value counts as a change
			one.Was = one.Value
		}
		one.Wrong = wrong[one.Name]
		one.keep(q.PostForm, secret)
		switch {
		case f.Choose && one.Name != "agent" && one.Name != "name":
		case one.Main || one.Set:
			f.Fields = append(f.Fields, one)
		default:
			f.Rare = append(f.Rare, one)
		}
	}
	p, _ := q.site.feed.now(q.Context())
	f.Draft, err = d.review(q.site.agents.resources(q.Context()))
	if err != nil {
		return err
	}
	if f.New == "vm" {
		f.Unmanaged = p.unmanaged(names(root, "rm", "vm"))
	}
	title := strings.TrimSpace(displayName(f.Tag) + " " + f.Name)
	if f.New != "" {
		title = "Add " + displayName(f.New)
	}
	return q.show("element", title, false, p, f)
}

// otherField returns the freely named attribute of a submitted form.
func otherField(typed url.Values, wrong fieldErrors, secret func(key, value string) bool) field {
	f := field{Name: strings.TrimSpace(typed.Get("other")), Value: typed.Get("other value")}
	f.Wrong = wrong[f.Name]
	if f.Value != "" && secret(f.Name, f.Value) {
		f.Value, f.Wrong = "", cmp.Or(f.Wrong, retype)
	}
	return f
}

// proposed returns the initial attributes of a new element: the name and agent from the request, and the next
// free ID for a node.
func proposed(root conf.Element, tag string, given url.Values) (attrs []conf.Attr) {
	for _, key := range []string{"name", "agent"} {
		if v := cmp.Or(given.Get(key), given.Get("is."+key)); v != "" {
			attrs = append(attrs, conf.Attr{Key: key, Value: v})
		}
	}
	if tag == "clusternode" {
		free := 1
		if nodes, ok := root.First("clusternodes"); ok {
			for _, n := range nodes.All(tag) {
				id, _ := n.Attr("nodeid")
				free = max(free, conf.Atoi(id)+1)
			}
		}
		attrs = append(attrs, conf.Attr{Key: "nodeid", Value: strconv.Itoa(free)})
	}
	return attrs
}

// save applies a submitted element form to the draft. Each field also submits its original value, so only the
// fields that the user edited are changed.
func (q *request) save() error {
	at, tag, in := q.PostFormValue("at"), q.PostFormValue("new"), q.PostFormValue("in")
	var path string // of the element after the change
	err := q.edit(func(editor *conf.Editor) error {
		above := at[:max(0, strings.LastIndex(at, "/"))]
		if tag != "" {
			above = strings.TrimSuffix(at+"/"+in, "/")
		}
		parent, err := reach(editor.Root(), above)
		if err != nil {
			return err
		}
		var e conf.Element
		switch {
		case tag == "":
			e, err = reach(editor.Root(), at)
		case conf.ValidName(tag) && (in == "" || conf.ValidName(in)):
			e = parent.AddLine(tag)
		default:
			err = problem{http.StatusBadRequest, fmt.Sprintf("%q is not a valid element name.", tag)}
		}
		if err != nil {
			return err
		}
		keys, wrong := q.fill(e)
		if e != parent {
			path = elementPath(parent, above, e)
		}
		ignored, err := q.ignored(editor.Bytes(), path, keys)
		maps.Copy(wrong, ignored)
		if len(wrong) > 0 {
			return wrong
		}
		return err
	})
	if err != nil {
		return err
	}
	next := q.PostFormValue("above")
	if tag != "" {
		next = path
	}
	// Return to the overview unless a new element was added that can have children.
	if next == "" || tag == "vm" || len(q.site.agents.additions(q.Context(), tag)) == 0 {
		q.redirect("/configuration")
		return nil
	}
	q.redirect(link("/configuration/element", "at", next))
	return nil
}

// reach returns the element at a path, like `find`, but creates missing unnamed elements along the path.
func reach(root conf.Element, path string) (conf.Element, error) {
	e := root
	for step := range strings.SplitSeq(path, "/") {
		next, err := find(e, step)
		switch {
		case err == nil:
			e = next
		case conf.ValidName(step):
			e = e.AddLine(step)
		default:
			return e, err
		}
	}
	return e, nil
}

// fill applies the edited form fields to an element, and returns the attributes that it has set and the invalid ones.
// A cleared field removes the attribute, but an empty password field leaves the password unchanged.
func (q *request) fill(e conf.Element) (keys []string, invalid fieldErrors) {
	invalid = fieldErrors{}
	set := func(key, value string) {
		switch {
		case !conf.ValidName(key):
			invalid[key] = fmt.Sprintf("%q is not a valid attribute name: expected letters, digits, _, . or -", key)
		case !conf.ValidValue(value):
			invalid[key] = "the value contains a character that XML does not allow"
		default:
			e.Set(key, value)
			keys = append(keys, key)
		}
	}
	for _, name := range q.PostForm["field"] {
		switch value := q.PostFormValue("is." + name); {
		case q.PostFormValue("drop."+name) != "":
			e.Unset(name)
		case value == q.PostFormValue("was."+name):
		case value == "":
			e.Unset(name)
		default:
			set(name, value)
		}
	}
	if key := strings.TrimSpace(q.PostFormValue("other")); key != "" {
		set(key, q.PostFormValue("other value"))
	}
	return keys, invalid
}

// remove deletes an element from the draft.
func (q *request) remove() error {
	at := q.PostFormValue("at")
	err := q.edit(func(editor *conf.Editor) error {
		root := editor.Root()
		e, err := find(root, at)
		if err != nil {
			return err
		}
		if at == "" || e == root {
			return problem{http.StatusBadRequest, "The cluster itself cannot be removed."}
		}
		e.Remove()
		return nil
	})
	if err == nil {
		q.redirect("/configuration")
	}
	return err
}
