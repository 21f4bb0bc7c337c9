package resource

import (
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
)

// Diff extends conf.Diff. For each changed service it lists the resources that the node running the service
// stops and starts, in the order of execution (docs/dev/rhcs/services.md, "A new configuration").
func Diff(agents Agents, before, after *conf.Document) []conf.Change {
	old, next := agents.tree(before), agents.tree(after)
	Compare(old, next)
	changes := conf.Diff(before, after)
	for _, was := range old.Groups {
		is := next.group(was.Resource.FullName())
		if is == nil || is.Resource.Type.Name != "service" {
			continue
		}
		name := is.Resource.FullName()
		stop, start := names(was.toStop(), Down), names(is.toStart(), Up)
		var words []string
		if len(stop) > 0 {
			words = append(words, "stops "+strings.Join(stop, ", "))
		}
		if len(start) > 0 {
			words = append(words, "starts "+strings.Join(start, ", "))
		}
		others := conf.Immediate
		if was.Change.Stop {
			others = conf.Whole
		}
		if len(words) > 0 {
			changes = slices.DeleteFunc(changes, func(c conf.Change) bool { return c.Service == name && c.Effect == conf.Parts })
		}
		for i := range changes {
			if changes[i].Service == name {
				changes[i].Effect = others
			}
		}
		if len(words) > 0 {
			changes = append(changes, conf.Change{Subject: name, Text: strings.Join(words, "; "), Service: name, Effect: max(others, conf.Parts)})
		}
	}
	return changes
}

// names returns the full names of the resources in the given subtrees, in the given order. The service
// itself is omitted, because its agent does nothing.
func names(nodes []*TreeNode, order Order) []string {
	var all []string
	for _, p := range nodes {
		below := names(p.Ordered(order), order)
		var own []string
		if p.Parent != nil {
			own = []string{p.Resource.FullName()}
		}
		if order == Down {
			all = append(append(all, below...), own...)
		} else {
			all = append(append(all, own...), below...)
		}
	}
	return all
}
