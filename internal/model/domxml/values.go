package domxml

import (
	"strings"

	"github.com/beevik/etree"
)

// Value is an attribute or the text of an element, anywhere in a definition.
type Value struct {
	// Place is the path below <domain>, such as devices/serial/log@file or os/kernel.
	Place   string
	Text    string
	element *etree.Element
}

// Attr returns attribute key of the element at path, or "". The path is relative to the value's element: "."
// is that element, and ".." is its parent.
func (v Value) Attr(path, key string) string {
	if e := v.element.FindElement(path); e != nil {
		return e.SelectAttrValue(key, "")
	}
	return ""
}

// Has reports whether an element exists at path, which is relative to the value's element.
func (v Value) Has(path string) bool { return v.element.FindElement(path) != nil }

// Values returns all non-empty values below <domain> in document order, except those in <metadata>. Elements
// of other XML namespaces, such as qemu:commandline, yield no values; the second result lists their paths.
func (d *Document) Values() (values []Value, foreign []string) {
	var walk func(parent *etree.Element, prefix string)
	walk = func(parent *etree.Element, prefix string) {
		for _, e := range parent.ChildElements() {
			place := prefix + e.FullTag()
			if place == "metadata" { // libvirt does not interpret <metadata>.
				continue
			}
			if e.Space != "" || strings.HasPrefix(e.SelectAttrValue("xmlns", ""), "http://libvirt.org/schemas/domain/") {
				foreign = append(foreign, place)
				continue
			}
			if text := strings.TrimSpace(e.Text()); text != "" {
				values = append(values, Value{place, text, e})
			}
			for _, a := range e.Attr {
				if a.Value != "" {
					values = append(values, Value{place + "@" + a.Key, a.Value, e})
				}
			}
			walk(e, place+"/")
		}
	}
	walk(d.root, "")
	return values, foreign
}
