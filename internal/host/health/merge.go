package health

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
)

// maxText is the maximum length of a problem's text in bytes. Every node keeps these texts in memory.
const maxText = 400

// problemKey identifies a problem, so that identical problems of several VMs are merged into one.
type problemKey struct {
	need           cluster.Need
	cause          cluster.Cause
	severity       cluster.Severity
	text, treeText string
}

// merge builds this node's health report from the checks of the VM definitions and the probes of the needs.
// A need is something that VMs require of the node, such as a mount or a bridge.
func (m *Monitor) merge() cluster.NodeHealth {
	affected := map[problemKey][]string{}
	report := cluster.NodeHealth{Hooks: m.hooks, CPU: m.cpu, Features: m.features, Rivals: m.rivals, Degraded: m.degraded, Replicas: m.replicas,
		Services: maps.Clone(m.mounts)}
	for _, service := range slices.Sorted(maps.Keys(m.vms)) {
		if m.vms[service].passthrough {
			report.Passthrough = append(report.Passthrough, service)
		}
		if slices.ContainsFunc(m.vms[service].uses, func(t readiness.Target) bool { return t.Locked && m.fails(m.vms[service], t.Need) }) {
			report.Locked = append(report.Locked, service)
		}
		if facts := m.vms[service].facts; facts != nil {
			if report.Services == nil {
				report.Services = map[string]cluster.ServiceFacts{}
			}
			report.Services[service] = *facts
		}
		for _, p := range m.vms[service].problems {
			if key := (problemKey{p.Need, p.Cause, p.Severity, p.Text, p.TreeText}); !m.probeCovers(p) {
				affected[key] = append(affected[key], service)
			}
		}
	}
	for id, n := range m.needs {
		needy := slices.DeleteFunc(slices.Clone(n.services), func(service string) bool { return m.vms[service].abandons(id) })
		if p, wholeNode := n.problem, len(n.services) == 0; p != nil && (wholeNode || len(needy) > 0) {
			affected[problemKey{id, p.Cause, p.Severity, p.Text, p.TreeText}] = needy
		}
	}
	m.addWiring(&report)
	for key, services := range affected {
		key.need.Name = m.conf.Secrets.Redact(key.need.Name)
		p := cluster.Problem{Need: key.need, Cause: key.cause, Severity: key.severity, Text: m.display(key.text), Services: slices.Compact(services)}
		report.Problems = append(report.Problems, byKind(p, m.display(cmp.Or(key.treeText, key.text)))...)
	}
	slices.SortFunc(report.Problems, func(a, b cluster.Problem) int {
		return cmp.Or(cmp.Compare(a.Need.Kind, b.Need.Kind), cmp.Compare(a.Need.Name, b.Need.Name),
			cmp.Compare(strconv.FormatBool(a.Need.ReadOnly), strconv.FormatBool(b.Need.ReadOnly)),
			cmp.Compare(a.Severity, b.Severity), cmp.Compare(a.Text, b.Text), cmp.Compare(a.Cause, b.Cause), slices.Compare(a.Services, b.Services))
	})
	return report
}

// fails reports whether the probe of a need, or the check of a VM, has found I/O errors there.
func (m *Monitor) fails(v *vm, id cluster.Need) bool {
	n := m.needs[id]
	return n != nil && severityOf(n.problem) == cluster.Failing || slices.ContainsFunc(v.problems, func(p readiness.Problem) bool { return p.Need == id && isFailing(p) })
}

// byKind splits a problem between VMs and <service>s. It only keeps a <service> from starting, because the agents
// judge one that runs.
func byKind(p cluster.Problem, treeText string) (parts []cluster.Problem) {
	vms, trees := p, p
	vms.Services = slices.DeleteFunc(slices.Clone(p.Services), cluster.IsTree)
	trees.Services = slices.DeleteFunc(slices.Clone(p.Services), func(name string) bool { return !cluster.IsTree(name) })
	trees.Severity, trees.Text = cluster.StartBlocker, treeText
	if len(vms.Services) > 0 || len(trees.Services) == 0 {
		parts = append(parts, vms)
	}
	if len(trees.Services) > 0 {
		parts = append(parts, trees)
	}
	return parts
}

// probeCovers reports whether p, a problem found by the check of a VM definition, is redundant because the
// probe of the same need hangs or fails.
func (m *Monitor) probeCovers(p readiness.Problem) bool {
	n := m.needs[p.Need]
	return n != nil && (n.hangs() || severityOf(n.problem) == cluster.Failing)
}

// display redacts secrets from a text and truncates it to maxText.
func (m *Monitor) display(text string) string {
	if text = m.conf.Secrets.Redact(text); len(text) > maxText {
		text = text[:maxText] + "..."
	}
	// JSON encoding would change invalid bytes, so the report would never equal its replicated copy.
	return strings.ToValidUTF8(text, "")
}

// logChanges logs one line for each need that has become unmet, has changed its severity, or is met
// again.
func (m *Monitor) logChanges(before, after cluster.NodeHealth) {
	seen, unmet := map[problemKey]bool{}, map[cluster.Need]bool{}
	for _, p := range before.Problems {
		seen[problemKey{need: p.Need, severity: p.Severity}] = true
	}
	for _, p := range after.Problems {
		unmet[p.Need] = true
		if key := (problemKey{need: p.Need, severity: p.Severity}); !seen[key] {
			seen[key] = true
			m.o.Log.Warn("this node does not meet a need of its VMs; run cmand doctor",
				"need", describe(p.Need), "severity", p.Severity, "reason", p.Text, "services", listServices(p.Services))
		}
	}
	for _, p := range before.Problems {
		if !unmet[p.Need] {
			unmet[p.Need] = true
			m.o.Log.Info("a need is no longer unmet on this node", "need", describe(p.Need))
		}
	}
}

func describe(n cluster.Need) string { return strings.TrimSpace(string(n.Kind) + " " + n.Name) }

func listServices(services []string) string {
	const shown = 3
	if more := len(services) - shown; more > 0 {
		return strings.Join(services[:shown], ", ") + " and " + cluster.Plural(more, "other")
	}
	return cmp.Or(strings.Join(services, ", "), "all")
}
