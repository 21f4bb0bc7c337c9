package conf

import (
	"fmt"
	"slices"
	"strings"

	"github.com/beevik/etree"
)

// Merge performs a three-way merge, so that concurrent edits are not lost. `mine` and `theirs` are two edited
// versions of `base`. Merge applies the changes made in `mine` to `theirs`. If both versions changed the same
// item, `mine` wins, and `conflicts` describes the overridden change, without the values of secrets.
// The config_version of `theirs` is not changed.
func Merge(base, mine, theirs *Editor) (conflicts []string) {
	version, _ := theirs.Root().Attr("config_version")
	m := &merger{}
	m.element(base.tree.Root(), mine.tree.Root(), theirs.tree.Root())
	theirs.Root().Set("config_version", version)
	return m.conflicts
}

type merger struct{ conflicts []string }

func (m *merger) conflict(e *etree.Element, text string, args ...any) {
	m.conflicts = append(m.conflicts, label(e)+": "+fmt.Sprintf(text, args...))
}

// label returns an element's tag and identity for use in messages.
func label(e *etree.Element) string {
	return strings.TrimSpace(e.FullTag() + " " + identity(e))
}

// identity returns the attribute value that distinguishes an element from siblings with the same tag, or
// "" if there is none.
func identity(e *etree.Element) string {
	for _, key := range []string{"name", "ref", "address"} {
		if v, ok := attr(e, key); ok {
			return v
		}
	}
	return ""
}

// element merges the three versions of one element. `theirs` receives the result.
func (m *merger) element(base, mine, theirs *etree.Element) {
	was, is, other := image(base), image(mine), image(theirs)
	switch {
	case is == was || is == other:
		return
	// If only `mine` has changed, copy it whole, including order and comments.
	case other == was:
		theirs.Attr = slices.Clone(mine.Attr)
		theirs.Child = nil
		for _, c := range slices.Clone(mine.Copy().Child) {
			theirs.AddChild(c)
		}
		return
	}
	m.attributes(base, mine, theirs)
	if own := layout(mine, base); !slices.Equal(own, layout(base, mine)) && !slices.Equal(own, layout(theirs, base)) {
		m.conflict(mine, "another update changed it too, so your changes to its comments or to the order of its elements are not merged; repeat them")
	}
	for _, c := range mine.ChildElements() {
		b, t := counterpart(base, mine, c), counterpart(theirs, mine, c)
		switch {
		case b != nil && t != nil:
			m.element(b, c, t)
		case b == nil && t != nil: // both sides added the element
			m.element(etree.NewElement(c.Tag), c, t)
		case b == nil:
			m.insert(mine, theirs, c)
		case image(b) != image(c):
			m.conflict(c, "another update removed it; your change restores it")
			m.insert(mine, theirs, c)
		}
	}
	// Iterate backward, so that a removal does not shift the siblings that remain to be matched.
	for _, b := range slices.Backward(base.ChildElements()) {
		t := counterpart(theirs, base, b)
		if t == nil || counterpart(mine, base, b) != nil {
			continue
		}
		if image(t) != image(b) {
			m.conflict(b, "another update changed it; your change removes it")
		}
		theirs.RemoveChild(t)
	}
}

// layout lists the comments of an element, and then those of its children that another version has too, each in order.
func layout(e, other *etree.Element) []string {
	var comments, children []string
	for _, t := range e.Child {
		switch t := t.(type) {
		case *etree.Comment:
			comments = append(comments, t.Data)
		case *etree.Element:
			if counterpart(other, e, t) != nil {
				children = append(children, label(t))
			}
		}
	}
	return append(comments, children...)
}

func (m *merger) attributes(base, mine, theirs *etree.Element) {
	for _, a := range slices.Concat(base.Attr, mine.Attr) {
		key := a.FullKey()
		was, had := attr(base, key)
		is, has := attr(mine, key)
		other, stands := attr(theirs, key)
		if was == is && had == has || is == other && has == stands || key == "config_version" {
			continue
		}
		switch {
		case other == was && stands == had:
		case IsSecret(key):
			m.conflict(mine, "another update changed %s; your change overrides that", key)
		default:
			m.conflict(mine, "another update set %s to %q; your value is %q", key, other, is)
		}
		if has {
			theirs.CreateAttr(key, is)
		} else {
			theirs.RemoveAttr(key)
		}
	}
}

// insert adds a copy of c, a child of `mine`, to `theirs`. The copy follows the nearest preceding sibling of
// c that both elements have, or is appended if there is none.
func (m *merger) insert(mine, theirs, c *etree.Element) {
	at := len(theirs.Child)
	before := mine.ChildElements()
	for i := slices.Index(before, c) - 1; i >= 0; i-- {
		if t := counterpart(theirs, mine, before[i]); t != nil {
			at = t.Index() + 1
			break
		}
	}
	theirs.InsertChildAt(at, c.Copy())
}

// counterpart returns the child of `parent` that corresponds to c, or nil. `own` is the parent of c in
// another version of the file. Elements are matched by tag and identity, and by position if several siblings
// share both.
func counterpart(parent, own, c *etree.Element) *etree.Element {
	alike := func(of *etree.Element) []*etree.Element {
		return slices.DeleteFunc(of.ChildElements(), func(e *etree.Element) bool { return e.FullTag() != c.FullTag() || identity(e) != identity(c) })
	}
	i, all := slices.Index(alike(own), c), alike(parent)
	if i >= len(all) {
		return nil
	}
	return all[i]
}

// image serializes an element for comparison. It includes comments, and ignores surrounding white space,
// attribute order and config_version.
func image(e *etree.Element) string {
	var b strings.Builder
	b.WriteString("<" + e.FullTag())
	attrs := slices.Clone(e.Attr)
	slices.SortFunc(attrs, func(a, b etree.Attr) int { return strings.Compare(a.FullKey(), b.FullKey()) })
	for _, a := range attrs {
		if a.Key != "config_version" {
			b.WriteString(" " + a.FullKey() + "=" + a.Value + "\x00")
		}
	}
	b.WriteString(">")
	for _, t := range e.Child {
		switch t := t.(type) {
		case *etree.Element:
			b.WriteString(image(t))
		case *etree.Comment:
			b.WriteString("<!--" + t.Data + "-->")
		case *etree.CharData:
			b.WriteString(strings.TrimSpace(t.Data))
		}
	}
	b.WriteString("</>")
	return b.String()
}
