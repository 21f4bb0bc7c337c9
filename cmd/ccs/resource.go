package main

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/beevik/etree"
)

func addResource(q request, root *etree.Element, kind string) (string, error) {
	all := made(made(root, "rm"), "resources")
	given, err := pairs(q.operands)
	if err != nil {
		return "", err
	}
	for _, p := range given {
		if p.key == "name" && slices.ContainsFunc(all.ChildElements(), func(e *etree.Element) bool { return get(e, "name") == p.value }) {
			return "", refuse("Duplicate name: %s", p.value)
		}
	}
	return "", add(all, kind, q.operands)
}

func removeResource(q request, root *etree.Element, kind string) (string, error) {
	all := child(child(root, "rm"), "resources")
	if all == nil {
		return "", refuse("Error: resources section not present or improperly formatted")
	}
	return "", removeFirst(all, kind, q.operands, true, fmt.Sprintf("Unable to find matching resource: %s, ", kind))
}

// removeFirst removes the first child with the given tag that has all the attributes in operands. If there
// are no operands, a child without attributes matches, unless `needs` is true. If nothing matches, the error
// message begins with the text in `missing`.
func removeFirst(e *etree.Element, name string, operands []string, needs bool, missing string) error {
	wanted, err := pairs(operands)
	if err != nil {
		return err
	}
	for _, c := range children(e, name) {
		if len(wanted) == 0 && (needs || len(c.Attr) > 0) {
			continue
		}
		if hasAll(c, wanted) {
			e.RemoveChild(c)
			return nil
		}
	}
	return refuse("%s%s", missing, pythonList(operands))
}

func hasAll(e *etree.Element, wanted []pair) bool {
	return !slices.ContainsFunc(wanted, func(p pair) bool {
		value, ok := lookup(e, p.key)
		return !ok || value != p.value
	})
}

// pythonList formats a list of strings as Python 2's repr does.
func pythonList(words []string) string {
	var shown []string
	for _, word := range words {
		quote := "'"
		if strings.Contains(word, "'") && !strings.Contains(word, `"`) {
			quote = `"`
		}
		var b strings.Builder
		for _, c := range []byte(word) {
			switch {
			case c == '\\' || string(c) == quote:
				b.WriteString(`\` + string(c))
			case c == '\n':
				b.WriteString(`\n`)
			case c == '\r':
				b.WriteString(`\r`)
			case c == '\t':
				b.WriteString(`\t`)
			case c < ' ' || c >= utf8.RuneSelf || c == 0x7F:
				fmt.Fprintf(&b, `\x%02x`, c)
			default:
				b.WriteByte(c)
			}
		}
		shown = append(shown, quote+b.String()+quote)
	}
	return "[" + strings.Join(shown, ", ") + "]"
}

// addAction adds an <action> to the one element whose name attribute is name
// (docs/dev/rhcs/ccs.md, "Services, resources, machines").
func addAction(q request, root *etree.Element, name string) (string, error) {
	if len(q.operands) == 0 {
		return "", refuse("You must specify an action name when adding")
	}
	owner, err := onlyNamed(root, name)
	if err != nil {
		return "", err
	}
	what := q.operands[0]
	if named(owner, "action", what) != nil {
		return "", refuse("Error: '%s' action already exists for '%s'", what, name)
	}
	if addCalled(owner, "action", "name", q.operands) != nil {
		return "", refuse("Error: --addaction options must be of the form option=value")
	}
	return "", nil
}

// removeAction removes all matching <action> elements.
func removeAction(q request, root *etree.Element, name string) (string, error) {
	missing := fmt.Sprintf("Error: no elements found matching resource: %s", name)
	var wanted []pair
	options := q.operands
	if len(options) > 0 {
		wanted = append(wanted, pair{"name", options[0]})
		missing += fmt.Sprintf(" action name: %s", options[0])
		options = options[1:]
	}
	given, err := pairs(options)
	if err != nil {
		return "", err
	}
	wanted = append(wanted, given...)
	owner, err := onlyNamed(root, name)
	if err != nil {
		return "", err
	}
	found := false
	for _, a := range children(owner, "action") {
		if hasAll(a, wanted) {
			owner.RemoveChild(a)
			found = true
		}
	}
	if !found {
		return "", refuse("%s options: %s", missing, strings.Join(options, " "))
	}
	return "", nil
}

// onlyNamed returns the one element whose name attribute is name.
func onlyNamed(root *etree.Element, name string) (*etree.Element, error) {
	found := slices.DeleteFunc(below(root, "*"), func(e *etree.Element) bool { return get(e, "name") != name })
	switch len(found) {
	case 0:
		return nil, refuse("Error: Could not find resource/service with name: %s", name)
	case 1:
		return found[0], nil
	}
	return nil, refuse("Error: Too many elements in cluster.conf matched name: %s", name)
}
