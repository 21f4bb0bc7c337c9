package conf

import (
	"slices"
	"strings"

	"github.com/beevik/etree"
)

// Kind is the type of an attribute's value.
type Kind string

const (
	Text   Kind = "text"
	Number Kind = "number"
	Flag   Kind = "0 or 1"    // any number other than 0 counts as 1
	YesNo  Kind = "yes or no" // true, 1 and on also mean yes
	Time   Kind = "time"      // a duration; see Seconds
	Path   Kind = "path"      // an absolute path
)

// Attribute describes one attribute that Fangnetz reads.
type Attribute struct {
	Name    string
	Kind    Kind   // a predefined Kind, or the allowed words separated by |
	Unit    string // unit of a numeric value
	Default string // in cluster.conf syntax; if empty, see Meaning
	Meaning string // one sentence
	Origin  Origin
}

// Origin identifies the product that introduced an attribute.
type Origin int

const (
	RHCS      Origin = iota // the attribute exists in Red Hat Cluster Suite
	Extension               // the attribute exists only in Fangnetz
)

// Rule describes the attributes and children that an element may have.
type Rule struct {
	Element  string
	In       string // the allowed parent elements, space-separated
	Meaning  string
	Children string // the allowed child elements, space-separated; * allows any
	Attrs    []Attribute
	Other    string // RHCS attributes that are preserved but ignored; * allows any
}

// Rules returns the grammar that the parser checks and cluster.conf(5) documents. Its source is
// docs/dev/rhcs/cluster.conf.md. It also accepts the attributes `alias` and `type`, which the graphical RHCS
// tools wrote. A rule is looked up by element name only, because no name has two meanings among the checked
// elements. The caller must not modify the result.
func Rules() []Rule { return rules }

var rules = slices.Concat(clusterRules, nodeRules, fenceRules, dlmRules, logRules, rmRules)

func rule(element string) *Rule {
	for i := range rules {
		if rules[i].Element == element {
			return &rules[i]
		}
	}
	return nil
}

func (r *Rule) knows(key string) bool {
	return hasWord(r.Other, key) || slices.ContainsFunc(r.Attrs, func(a Attribute) bool { return a.Name == key })
}

// warnUnknown warns about children and attributes that are not in the grammar. They are preserved but
// ignored.
func (r *reader) warnUnknown(e *etree.Element) {
	g := rule(e.FullTag())
	if g == nil {
		return
	}
	for _, a := range e.Attr {
		key := a.FullKey()
		if !g.knows(key) && !strings.HasPrefix(key, "__") && !strings.HasPrefix(key, "xml") {
			r.ignore(e, key, "unknown attribute %s in <%s> is ignored", key, e.FullTag())
		}
	}
	for c := range e.ChildElementsSeq() {
		if !hasWord(g.Children, c.FullTag()) {
			r.warn(c, "", "unknown element <%s> in <%s> is ignored", c.FullTag(), e.FullTag())
			continue
		}
		r.warnUnknown(c)
	}
}

// hasWord reports whether a space-separated list contains word. The list "*" contains every word.
func hasWord(list, word string) bool {
	if list == "*" {
		return true
	}
	for w := range strings.FieldsSeq(list) {
		if w == word {
			return true
		}
	}
	return false
}
