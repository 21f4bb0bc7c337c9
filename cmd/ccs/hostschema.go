package main

import (
	"context"
	"slices"

	"github.com/beevik/etree"

	"fangnetz/internal/host/resource"
)

// valid reports whether the configuration keeps to its schema: for a file the built-in one,
// for a host one that also has what can run there (ccs, "Validation").
func (c *command) valid(ctx context.Context, root *etree.Element) bool {
	return schema().valid(root) || (!c.q.has("file") || c.q.has("host")) && c.hostSchema(ctx, root).valid(root)
}

// hostSchema also knows the resource agents that are installed here.
func (c *command) hostSchema(ctx context.Context, root *etree.Element) grammar {
	installed, _, _ := resource.Known(ctx, c.agents) // the built-in types remain if that fails
	var used []string
	for _, e := range root.FindElements("rm/*//*") {
		used = append(used, e.Tag)
	}
	return newGrammar(slices.Concat(builtIn(), installed.WithOCF(used...)))
}
