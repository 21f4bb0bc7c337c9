package main

import (
	"fmt"

	"fangnetz/internal/host/resource"
)

// resources prints all defined resources.
func (c *command) resources(t *resource.Tree) {
	for _, r := range t.Resources {
		fmt.Fprintf(c.stdout, "Resource type: %s", r.Type.Name)
		if r.Inline {
			fmt.Fprint(c.stdout, " [INLINE]")
		}
		for _, word := range changes(r.Change) {
			fmt.Fprintf(c.stdout, " [%s]", word)
		}
		fmt.Fprintln(c.stdout)
		if r.Type.MaxInstances > 0 {
			fmt.Fprintf(c.stdout, "Instances: %d/%d\n", r.Uses, r.Type.MaxInstances)
		}
		fmt.Fprintf(c.stdout, "Agent: %s\nAttributes:\n", r.Type.Agent)
		for _, v := range r.Values {
			value, flags := " = "+v.Value, flagsOf(*v.Parameter)
			if v.Reconfig {
				flags = append(flags, "reconfig")
			}
			if v.Inherit != "" {
				value, flags = "", append(flags, fmt.Sprintf("inherit(\"%s\")", v.Inherit))
			}
			fmt.Fprintf(c.stdout, "  %s%s%s\n", v.Name, value, bracket(flags))
		}
		fmt.Fprintln(c.stdout)
	}
}

func changes(c resource.Change) []string {
	var words []string
	if c.Stop {
		words = append(words, "NEEDSTOP")
	}
	if c.Start {
		words = append(words, "NEEDSTART")
	}
	if c.Reconfig {
		words = append(words, "RECONFIG")
	}
	return words
}

// printTrees prints resource trees. Each attribute is shown with the value that it has at that position in the
// tree.
func (c *command) printTrees(nodes []*resource.TreeNode, indent string) {
	for _, p := range nodes {
		var flags []string
		if p.Change.Stop {
			flags = append(flags, "NEEDSTOP")
		}
		if p.Change.Start {
			flags = append(flags, "NEEDSTART")
		}
		if p.Independent {
			flags = append(flags, "INDEPENDENT")
		}
		if p.Change.Reconfig {
			flags = append(flags, "RECONFIG")
		}
		if p.EnforceTimeouts {
			flags = append(flags, "ENFORCE-TIMEOUTS")
		}
		if p.NonCritical {
			flags = append(flags, "NON-CRITICAL")
		}
		state := ""
		if c.compat.states {
			// S0 means stopped. rg_test does not query cmand, so it shows every entry as stopped.
			state = " (S0)"
		}
		fmt.Fprintf(c.stdout, "%s%s%s%s {\n", indent, p.Resource.Type.Name, bracket(flags), state)
		for _, v := range p.Resource.Values {
			value, ok := p.Attr(v.Name)
			if !ok {
				value = "(null)"
			}
			fmt.Fprintf(c.stdout, "%s  %s = \"%s\";\n", indent, v.Name, value)
		}
		c.printTrees(p.Children, indent+"  ")
		fmt.Fprintf(c.stdout, "%s}\n", indent)
	}
}
