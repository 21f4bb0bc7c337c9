package conf

import (
	"slices"
	"strings"

	"github.com/beevik/etree"
)

// Kind is what an attribute's value may be.
type Kind string

const (
	Text   Kind = "text"
	Number Kind = "number"
	Flag   Kind = "0 or 1"    // any other number is 1
	YesNo  Kind = "yes or no" // true, 1 and on are yes
	Time   Kind = "time"      // see Seconds
	Path   Kind = "path"      // absolute
)

// Attribute is one attribute that is read.
type Attribute struct {
	Name    string
	Kind    Kind   // or the words that are allowed, with bars between them
	Unit    string // of a number
	Default string // as it would be written; empty: see Meaning
	Meaning string // one sentence
	Origin  Origin
}

// Origin tells which product introduced an attribute.
type Origin int

const (
	RHCS      Origin = iota // Red Hat Cluster Suite has it
	Extension               // only Fangnetz has it
)

// Rule says what may stand in an element.
type Rule struct {
	Element  string
	In       string // the elements that it stands in, blank-separated
	Meaning  string
	Children string // blank-separated; * is anything
	Attrs    []Attribute
	Other    string // attributes that the original knew; they are kept, and not read; * is anything
}

// Rules are the grammar: what the parser knows, and what cluster.conf(5) tells
// (cluster.conf, sections 2 to 13; alias and type are what the graphical tools
// wrote). An element is looked up by its name alone, for no name means two
// things in what is looked at. Not to be changed.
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

// warnUnknown warns of children and attributes that the grammar does not have.
// They are kept, and not read.
func (r *reader) warnUnknown(e *etree.Element) {
	g := rule(e.FullTag())
	if g == nil {
		return
	}
	for _, a := range e.Attr {
		key := a.FullKey()
		if !g.knows(key) && !strings.HasPrefix(key, "__") && !strings.HasPrefix(key, "xml") {
			r.warn(e, key, "unknown attribute %s in <%s> is ignored", key, e.FullTag())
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

// hasWord reports whether a list of words has one; * has all.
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
