package main

import (
	"slices"
	"strings"
	"time"

	"fangnetz/internal/model/alarm"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/hardstop"
)

// This file words the messages. An event says that something has changed, on every node and at once. A message is for
// a person: it waits for the alarm's delay, one member sends it, and a failed delivery is repeated.

const (
	timeLayout = "2006-01-02 15:04:05 MST"
	// maxText keeps a text, and its copy in ALERT_JSON, below the kernel's limit for a variable.
	maxText   = 20_000
	mailWidth = 78
)

// alarmVariables returns the variables of an alarm's beginning or end, without those of the event that carries it.
func alarmVariables(c alarm.Change) map[string]string {
	env := map[string]string{"ALARM": "raised", "CODE": string(c.Code), "SUBJECT": c.Subject, "SEVERITY": c.Severity.String()}
	if c.Ended {
		env["ALARM"] = "resolved"
	} else {
		env["ACTION"], env["COMMAND"] = c.Action, c.Command
	}
	return env
}

// alarmEvent returns the event that has nothing but an alarm's own text.
func alarmEvent(c alarm.Change, st cluster.Status) event {
	ev := event{kind: "alarm", text: c.Text, quorum: quorumOf(st), environment: alarmVariables(c)}
	if c.Ended {
		ev.text = "resolved - " + c.Text
	} else if len(c.Further) > 0 {
		ev.text = "now also " + cluster.Abbreviate(c.Further) + " - " + c.Text
	}
	ev.environment["STATE"], ev.environment["NODE"], ev.environment["SERVICE"] = ev.environment["ALARM"], c.Node, c.Service
	ev.environment["BODY"] = limited(alarmBody(c))
	return ev
}

// alarmBody returns the body of a mail.
func alarmBody(c alarm.Change) string {
	switch {
	case c.Ended:
		return alarm.Format("Resolved: ", c.Lines()[:1], mailWidth)
	case len(c.Further) > 0:
		return alarm.Format("Now also affected: ", alarm.Sentences(cluster.Abbreviate(c.Further)), mailWidth) + c.Describe(mailWidth)
	}
	return c.Describe(mailWidth)
}

// hardStopBody returns the body of a mail with these paragraphs.
func hardStopBody(paragraphs []string) string {
	var parts []string
	for _, text := range paragraphs {
		parts = append(parts, alarm.Format("", alarm.Sentences(text), mailWidth))
	}
	return strings.Join(parts, "\n") + "  # clustat --history\n"
}

// limited makes a text fit into a variable.
func limited(text string) string {
	if len(text) > maxText {
		text = strings.ToValidUTF8(text[:maxText], "") + "...\n"
	}
	return strings.ReplaceAll(text, "\x00", "")
}

// hardStopEvent returns the account of some hard stops. Its text begins with a summary, up to the first ": ".
func hardStopEvent(stops []hardstop.Stop, st cluster.Status) event {
	style := hardstop.Style{
		Clock: func(t time.Time) string { return t.Format(timeLayout) },
		Node:  func(id cluster.NodeID) string { return st.NodeName(id, "node "+id.String()) },
		List:  func(names []string) string { return strings.Join(names, ", ") },
	}
	var paragraphs, nodes, advice []string
	events := hardstop.Events(stops)
	for _, e := range slices.Backward(events) {
		lines := append([]string{e.Text(style)}, e.Outcomes(style)...)
		if node := st.Member(e.Node()); e.Kind == hardstop.Fenced && node.Configured && !node.Online {
			lines = append(lines, node.Name+" is still offline. If it does not rejoin by itself, check its power and network, and start it.")
		}
		paragraphs, nodes, advice = append(paragraphs, strings.Join(lines, "\n")), append(nodes, e.Nodes()...), append(advice, e.Advice())
	}
	nodes, advice = slices.Compact(slices.Sorted(slices.Values(nodes))), slices.Compact(slices.Sorted(slices.Values(advice)))
	services := hardstop.Services(stops)
	summary := were(services) + " switched off hard"
	if len(services) == 0 {
		summary = were(nodes) + " fenced"
	}
	text := limited(summary + ": \n\n" + strings.Join(paragraphs, "\n\n") + "\n")
	return event{kind: "hardstop", text: text, quorum: quorumOf(st), environment: map[string]string{
		"ALARM": "occurred", "STATE": "occurred", "CODE": "hard_stop", "SUBJECT": st.Cluster.Name, "SEVERITY": alarm.Warning.String(),
		"BODY":   limited(hardStopBody(slices.Concat([]string{summary}, paragraphs, advice))),
		"ACTION": strings.Join(advice, " "), "COMMAND": "clustat --history", "TIME": style.Clock(time.UnixMilli(events[len(events)-1].At))}}
}

func were(names []string) string {
	if len(names) == 1 {
		return names[0] + " was"
	}
	return cluster.Abbreviate(names) + " were"
}
