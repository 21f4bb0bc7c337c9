package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// usualLevel is the priority level of an event script that sets no priority. defaultLevel is the level of the
// default script (docs/dev/rhcs/rgmanager.md, "Central processing").
const (
	usualLevel   = 99
	defaultLevel = 100
)

// event is one script that RHCS runs with central processing. Fangnetz only lists these scripts.
type event struct {
	name   string
	level  int
	about  string // describes the events that trigger the script
	script string // the script's location as printed: a file name, or "Inline script."
}

const anyEvent = "(Any event)"

// events prints the event scripts by level, with the default script last. It stops reading at the first
// <event> without a name.
func (c *command) events(root, rm conf.Element) {
	var all []event
	if parent, ok := rm.First("events"); ok {
		for _, e := range parent.All("event") {
			if _, ok := e.Attr("name"); !ok {
				break
			}
			if ev, ok := readEvent(root, e); ok {
				all = append(all, ev)
			}
		}
	}
	all = append(all, event{"Default", defaultLevel, anyEvent, "File: /usr/share/cluster/default_event_script.sl"})
	slices.SortStableFunc(all, func(a, b event) int { return cmp.Compare(a.level, b.level) })
	fmt.Fprintln(c.stdout, "=== Event Triggers ===")
	for i, ev := range all {
		if i == 0 || all[i-1].level != ev.level {
			fmt.Fprintf(c.stdout, "Event Priority Level %d:\n", ev.level)
		}
		fmt.Fprintf(c.stdout, "  Name: %s\n    %s\n    %s\n", ev.name, ev.about, ev.script)
	}
}

// readEvent parses an <event>. It returns false for one that RHCS ignored.
func readEvent(root, e conf.Element) (event, bool) {
	ev := event{level: usualLevel, script: "Inline script."}
	ev.name, _ = e.Attr("name")
	if file, ok := e.Attr("file"); ok {
		ev.script = "File: " + file
	} else if e.Text() == "" {
		return ev, false
	}
	if _, ok := e.Attr("priority"); ok {
		if ev.level = number(e, "priority"); ev.level < 1 || ev.level > defaultLevel {
			return ev, false
		}
	}
	var ok bool
	ev.about, ok = aboutEvent(root, e)
	return ev, ok
}

// aboutEvent describes the events that trigger a script. It returns false if no event can match.
func aboutEvent(root, e conf.Element) (string, bool) {
	class, ok := e.Attr("class")
	if !ok {
		return anyEvent, true
	}
	switch strings.ToLower(class) {
	case "node":
		id, state, known := -1, -1, true
		if _, ok := e.Attr("node_id"); ok {
			id = number(e, "node_id")
			known = id > 0
		} else if name, ok := e.Attr("node"); ok {
			id, _ = nodeID(root, name)
			known = id > 0
		}
		if word, ok := e.Attr("node_state"); ok {
			state = 0
			if strings.EqualFold(word, "up") || conf.Atoi(word) != 0 {
				state = 1
			}
		}
		return fmt.Sprintf("Node %d State %d", id, state), known
	case "service", "resource", "rg":
		name, named := e.Attr("service")
		word, _ := e.Attr("service_state")
		return fmt.Sprintf("RG %s State %s", name, serviceState(word)), !named || name != ""
	}
	return "", false
}

// serviceState parses a state from its number or its case-insensitive name.
func serviceState(word string) cluster.State {
	for s := cluster.Stopped; s <= cluster.Migrating; s++ {
		if strings.EqualFold(word, s.String()) {
			return s
		}
	}
	return cluster.State(conf.Atoi(word))
}
