// Package confcheck decides whether a cluster.conf may be activated, and collects the warnings that the
// administrator should read before activating it.
//
// cmand runs [Host.Check] for every update. The commands and luci get the same findings
// from cmand through [Host.Ask]. Starting cmand does not use this package, so a stricter
// check never stops a node from loading the file that it already runs.
package confcheck

import (
	"bytes"
	"context"
	"slices"

	"fangnetz/internal/host/resource"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Proposal is a configuration together with the cluster that it is meant for.
type Proposal struct {
	Next   *conf.Document
	Active *conf.Document  // nil if the cluster is not running
	Status *cluster.Status // nil if it is not known
	// Forecast is what cmand expects the update to do. If it is nil, no effect on a service is reported.
	Forecast []cluster.Impact
	// Applying is true if Next is being activated, and false if it is only being checked. If it is false,
	// a fence agent outside the agent directories is run only if the active configuration uses that agent.
	Applying bool
}

// Check returns the findings about the file, and the effects of activating it: changes that a running cluster
// cannot apply, and what happens to each service. A nil Host skips the checks that need a cluster node.
func (h *Host) Check(ctx context.Context, p Proposal) (findings, effects conf.Faults) {
	config, findings := p.Next.Config()
	findings = append(findings, p.Next.Advice()...)
	secrets := []*conf.Secrets{config.Secrets}
	var active *conf.Config
	if p.Active != nil {
		var old conf.Faults
		active, old = p.Active.Config()
		findings = findings.Since(old)
		secrets = append(secrets, active.Secrets)
	}
	directory := resource.AgentDir
	if h != nil {
		findings = append(findings, h.findings(ctx, p, config, active)...)
		directory = h.Resources
	}
	more, agents := resources(ctx, directory, p)
	findings = slices.Concat(findings, more, h.missingOCF(p.Next, agents))
	if p.Active != nil && !bytes.Equal(p.Active.Bytes(), conf.Portable(p.Next.Bytes())) {
		var consequences []conf.Consequence
		if p.Forecast != nil {
			consequences = conf.Consequences(resource.Diff(agents, p.Active, p.Next), p.Forecast)
		}
		effects = p.Next.Beside(p.Active, consequences)
	}
	for _, faults := range []conf.Faults{findings, effects} {
		for i := range faults {
			// Redact the messages, because an agent's message may quote a password.
			for _, s := range secrets {
				faults[i].Message = s.Redact(faults[i].Message)
			}
		}
	}
	return findings, effects
}

// resources checks each resource against its agent's metadata, and returns the agents. An invalid value is an
// error unless the active configuration has the same value: an old mistake must not block an unrelated
// update.
func resources(ctx context.Context, directory string, p Proposal) (conf.Faults, resource.Agents) {
	doc := p.Next
	agents, hung, err := resource.Known(ctx, directory)
	if err != nil {
		return conf.Faults{{File: doc.File(), Severity: conf.Warning, Message: err.Error()}}, agents
	}
	reported := map[[2]int]bool{} // line and column of each finding that package conf reports
	for _, f := range doc.Check() {
		reported[[2]int{f.Line, f.Column}] = true
	}
	var faults conf.Faults
	for _, text := range hung {
		faults = append(faults, conf.Fault{File: doc.File(), Severity: conf.Warning, Message: text})
	}
	reader := resource.Reader{Agents: agents, Strict: true}
	var old []resource.Fault
	if p.Active != nil {
		old = reader.Read(p.Active.Root()).Faults
	}
	for _, f := range reader.Read(doc.Root()).Faults {
		fault := doc.Fault(conf.Warning, f.At, f.Key, f.Message)
		if f.Invalid && !slices.ContainsFunc(old, func(o resource.Fault) bool { return sameFault(o, f) }) {
			fault.Severity = conf.Unpushable
		} else if reported[[2]int{fault.Line, fault.Column}] {
			continue
		}
		faults = append(faults, fault)
	}
	return faults, agents
}

// sameFault reports whether two files have the same mistake in the same resource.
func sameFault(a, b resource.Fault) bool {
	nameA, _ := a.At.Attr("name")
	nameB, _ := b.At.Attr("name")
	return a.Message == b.Message && nameA == nameB
}
