package main

import (
	"context"
	"fmt"
	"strings"

	"fangnetz/internal/host/resource"
)

// rules prints the agents' metadata.
func (c *command) rules(ctx context.Context) int {
	c.progress("Running in rules mode.")
	if !c.load(ctx) {
		return 1
	}
	c.count()
	for _, t := range c.agents {
		c.rule(t)
	}
	return 0
}

func (c *command) rule(t *resource.Type) {
	fmt.Fprintf(c.stdout, "Resource Rules for \"%s\"\n", t.Name)
	if t.MaxInstances > 0 {
		fmt.Fprintf(c.stdout, "Max instances: %d\n", t.MaxInstances)
	}
	flags := ""
	if t.InitOnAdd {
		flags += "init_on_add "
	}
	if t.KillOnDelete {
		flags += "destroy_on_delete "
	}
	if flags == "" {
		flags = "(none)"
	}
	fmt.Fprintf(c.stdout, "Agent: %s\nFlags: %s\nAttributes:\n", t.Agent, flags)
	if len(t.Parameters) == 0 {
		fmt.Fprintln(c.stdout, none)
	}
	for _, p := range t.Parameters {
		flags, value := flagsOf(p), p.Default
		if p.Inherit != "" {
			flags, value = append(flags, "inherit"), &p.Inherit
		}
		if p.Reconfig {
			flags = append(flags, "reconfig")
		}
		fmt.Fprintf(c.stdout, "  %s%s", p.Name, bracket(flags))
		if value != nil {
			fmt.Fprintf(c.stdout, " default=\"%s\"", *value)
		}
		fmt.Fprintln(c.stdout)
	}
	fmt.Fprintln(c.stdout, "Actions:")
	if len(t.Actions) == 0 {
		fmt.Fprintln(c.stdout, none)
	}
	for _, a := range t.Actions {
		fmt.Fprintf(c.stdout, "  %s\n", a.Name)
		for _, l := range []struct {
			label   string
			seconds int
		}{{"Timeout (hint)", a.Timeout}, {"OCF Check Depth (status/monitor)", a.Depth}, {"Check Interval", a.Interval}} {
			if l.seconds != 0 {
				fmt.Fprintf(c.stdout, "    %s: %d seconds\n", l.label, l.seconds)
			}
		}
	}
	fmt.Fprintln(c.stdout, "Explicitly defined child resource types:")
	for _, child := range t.Children {
		fmt.Fprintf(c.stdout, "  %s%s\n", child.Type, levels(child))
	}
	if len(t.Children) == 0 {
		fmt.Fprintln(c.stdout, none)
	}
	fmt.Fprintln(c.stdout)
}

// none is printed in place of an empty list.
const none = "  - None -"

func levels(child resource.ChildType) string {
	switch {
	case child.Forbidden:
		return " (forbidden)"
	case child.Start == 0 && child.Stop == 0:
		return ""
	}
	text := " [ "
	if child.Start != 0 {
		text += fmt.Sprintf("startlevel = %d ", child.Start)
	}
	if child.Stop != 0 {
		text += fmt.Sprintf("stoplevel = %d ", child.Stop)
	}
	return text + "] "
}

// flagsOf returns those of the flags primary, unique and required that the parameter has. Both the rules
// listing and the resource listing print these before any other flag.
func flagsOf(p resource.Parameter) []string {
	var flags []string
	for _, f := range []struct {
		on   bool
		word string
	}{{p.Primary, "primary"}, {p.Unique, "unique"}, {p.Required, "required"}} {
		if f.on {
			flags = append(flags, f.word)
		}
	}
	return flags
}

// bracket joins words inside square brackets. It returns "" if there are no words.
func bracket(words []string) string {
	if len(words) == 0 {
		return ""
	}
	return " [ " + strings.Join(words, " ") + " ]"
}
