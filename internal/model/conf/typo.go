package conf

import (
	"regexp"
	"strings"

	"github.com/beevik/etree"
)

// typos warns about mistakes that are hard to see in an editor, in e and its descendants.
func (r *reader) typos(e *etree.Element) {
	for _, a := range e.Attr {
		r.invisible(e, a.FullKey(), a.Value)
	}
	r.strayText(e)
	g := rule(e.FullTag())
	for c := range e.ChildElementsSeq() {
		if g == nil || hasWord(g.Children, c.FullTag()) { // unknown elements are ignored entirely
			r.typos(c)
		}
	}
}

// invisible warns about misleading characters in a value and about spaces around it. The value itself is
// not quoted, because it may contain a password.
func (r *reader) invisible(e *etree.Element, key, value string) {
	switch _, class := misleading(value); {
	case key == "alias": // An alias is free text, so any character is allowed.
	case class != "" && IsSecret(key) && e.Tag != "totem":
		r.warn(e, key, "%s in <%s> contains an unusual character (%s); retype the value if that is not intended", key, e.FullTag(), class)
	case class != "":
		r.warn(e, key, "%s in <%s> contains %s; retype the value", key, e.FullTag(), Misleading(value))
	case strings.TrimSpace(value) != value && key == "device" && (e.Tag == "fs" || e.Tag == "clusterfs"):
		r.warn(e, key, "device in <%s> begins or ends with a space, which is ignored unless such a path exists; remove it", e.Tag)
	case strings.TrimSpace(value) != value && !ignoresSpaces(e.FullTag(), key):
		r.warn(e, key, "%s in <%s> begins or ends with a space or line break, which is part of the value; remove it", key, e.FullTag())
		r.faults[len(r.faults)-1].Ignored = !IsSecret(key) // a password can end with a space on purpose
	}
}

// ignoresSpaces reports whether spaces around an attribute's value make no difference.
func ignoresSpaces(element, key string) bool {
	if g := rule(element); g != nil {
		for _, a := range g.Attrs {
			if a.Name == key && (a.Kind == Number || a.Kind == Flag || a.Kind == Time) {
				return true
			}
		}
	}
	return strings.HasSuffix(key, "_options") || strings.HasSuffix(key, "program") || strings.HasSuffix(key, "_prompt")
}

var (
	commentMarker  = regexp.MustCompile(`^(#|//|/\*|;|--|REM\b)`)
	strayAttribute = regexp.MustCompile(`^(\w+)=["']`)
)

// strayText warns about text between the tags in e. Only an event script has meaningful text.
func (r *reader) strayText(e *etree.Element) {
	t := r.d.tags[e]
	if t == nil || e.Tag == "event" {
		return
	}
	for _, run := range t.text {
		message := "stray text in <" + e.FullTag() + "> is ignored"
		if marker := commentMarker.FindString(run.text); marker != "" {
			message += `: "` + marker + `" does not start a comment, and elements after it stay active; use <!-- and -->`
		} else if m := strayAttribute.FindStringSubmatch(run.text); m != nil {
			message += ": attribute " + m[1] + " is outside its tag; move it before the >"
		} else {
			message += ": settings must be attributes" + characterHint(run.text, 0)
		}
		line, column := r.d.lines.at(run.off)
		r.faults = append(r.faults, Fault{File: r.d.file, Line: line, Column: column, Severity: Warning, Message: message})
	}
}
