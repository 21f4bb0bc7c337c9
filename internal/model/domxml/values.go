package domxml

import (
	"strings"

	"github.com/beevik/etree"
)

// Value is an attribute or the text of an element, anywhere in a definition.
type Value struct {
	// Path is the path below <domain>, such as devices/serial/log@file or os/kernel.
	Path    string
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
			path := prefix + e.FullTag()
			if path == "metadata" { // libvirt does not interpret <metadata>.
				continue
			}
			if e.Space != "" || strings.HasPrefix(e.SelectAttrValue("xmlns", ""), "http://libvirt.org/schemas/domain/") {
				foreign = append(foreign, path)
				continue
			}
			if text := strings.TrimSpace(e.Text()); text != "" {
				values = append(values, Value{path, text, e})
			}
			for _, a := range e.Attr {
				if a.Value != "" {
					values = append(values, Value{path + "@" + a.Key, a.Value, e})
				}
			}
			walk(e, path+"/")
		}
	}
	walk(d.root, "")
	return values, foreign
}
