package main

import (
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/cluster"
)

// historyName resolves a name without a type to the VM of that name, unless a service has it.
func historyName(st cluster.Status, name string) *string {
	exists := func(full string) bool {
		return slices.ContainsFunc(st.Services, func(s cluster.Service) bool { return s.Name == full })
	}
	if vm := "vm:" + name; exists(vm) && !exists(*fullName(name)) {
		return &vm
	}
	return fullName(name)
}

// fencingHint explains why the services of a quorate cluster are uninitialized, or returns "".
func fencingHint(st cluster.Status) string {
	var nodes []string
	for _, m := range st.Members {
		if slices.ContainsFunc(st.Fencing, func(f cluster.Fencing) bool { return f.Node == m.ID }) {
			nodes = append(nodes, m.Name)
		}
	}
	waiting := slices.ContainsFunc(st.Services, func(s cluster.Service) bool { return s.State == cluster.Uninitialized })
	if !st.Quorate || !waiting || len(nodes) == 0 {
		return ""
	}
	return "Services stay uninitialized until these nodes join or are fenced: " + strings.Join(nodes, ", ") + ".\n" +
		"Fencing starts after post_join_delay. If you have verified that a node is powered off, run fence_ack_manual NODE.\n"
}

// maxIncidentHints keeps a fault that all VMs share from scrolling the table away.
const maxIncidentHints = 10

// incidentHint has a line for each service that should run and does not work.
func incidentHint(st cluster.Status, opts options) string {
	var lines []string
	for _, s := range st.Services {
		selected := opts.member == nil && (opts.service == nil || *opts.service == s.Name)
		if s.Incident != nil && selected {
			lines = append(lines, strings.TrimSuffix(s.Incident.Describe(s.Name), ".")+".\n")
		}
	}
	if more := len(lines) - maxIncidentHints; more > 1 {
		lines = append(lines[:maxIncidentHints], fmt.Sprintf("%d more services have incidents; see clustat --json.\n", more))
	}
	return strings.Join(lines, "")
}
