package main

import (
	"context"
	"slices"

	"github.com/beevik/etree"

	"fangnetz/internal/host/resource"
)

// valid reports whether the configuration conforms to the schema. With -f but without -h, it uses only the
// built-in schema. Otherwise the configuration may also use installed resource agents
// (docs/dev/rhcs/ccs.md, "Validation").
func (c *command) valid(ctx context.Context, root *etree.Element) bool {
	return schema().valid(root) || (!c.q.has("file") || c.q.has("host")) && c.hostSchema(ctx, root).valid(root)
}

// hostSchema returns the built-in schema, extended with the resource agents installed on the local host.
func (c *command) hostSchema(ctx context.Context, root *etree.Element) grammar {
	// If the installed agents cannot be read, only the built-in types are used.
	installed, _, _ := resource.Known(ctx, c.agents)
	var used []string
	for _, e := range root.FindElements("rm/*//*") {
		used = append(used, e.Tag)
	}
	return newGrammar(slices.Concat(builtIn(), installed.WithOCF(used...)))
}
