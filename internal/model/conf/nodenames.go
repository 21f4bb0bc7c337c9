package conf

import (
	"slices"
	"strings"
)

// Names returns the node's name on each cluster link.
func (n Node) Names() []string { return append([]string{n.Name}, n.AltNames...) }

// HasSecondLink reports whether the nodes have altnames.
func (c *Config) HasSecondLink() bool {
	return slices.ContainsFunc(c.Nodes, func(n Node) bool { return len(n.AltNames) > 0 })
}

// LinkNames returns the result of Node.Names for the node that has a name. It returns nil without a second link, so
// that such a cluster uses only the networks that the administrator has chosen.
func (c *Config) LinkNames(name string) []string {
	for _, n := range c.Nodes {
		known := slices.ContainsFunc(n.Names(), func(own string) bool { return strings.EqualFold(own, name) })
		if known && len(n.AltNames) > 0 {
			return n.Names()
		}
	}
	return nil
}

// LinkNamesIn is Config.LinkNames for the text of a cluster.conf. An invalid text has no names.
func LinkNamesIn(text []byte, name string) []string {
	doc, err := Parse("cluster.conf", text)
	if err != nil {
		return nil
	}
	c, _ := doc.Config()
	if c == nil {
		return nil
	}
	return c.LinkNames(name)
}
