package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// predictionTime is how long the cluster has to carry out what was predicted, in milliseconds.
const predictionTime = 70_000

// NewPredictions makes a schedule in which one thing happens at a time on hosts with broken needs.
// Each request and each power cut is predicted first.
func NewPredictions(seed uint64) *Schedule {
	r := rand.New(rand.NewPCG(seed, 4<<32))
	p := &Schedule{Seed: seed, settings: randomSettings(r)}
	p.settings.fencing = []string{"power"}
	g := generator{r: r, set: p.settings}
	for round := range int64(1 + r.IntN(3)) {
		at := 30_000 + round*3*predictionTime
		for range r.IntN(4) {
			p.add(at, fmt.Sprintf("%s %s %s %s", pick(r, "break", "break", "break", "repair"),
				pick(r, "disk", "disk", "io", "storage", "uplink", "sharing", "mount"), g.node(), pick(r, g.service(), "")))
		}
		at += predictionTime
		node := g.node()
		command := pick(r, "down "+node, "down "+node, "drain at "+node, "undrain at "+node, "relocate "+g.service()+" at "+node,
			"migrate "+g.service()+" on "+g.node()+" at "+node, "restart "+g.service()+" at "+node)
		p.add(at, "predict "+command)
		p.add(at+predictionTime, "up "+node)
	}
	return p
}

// predictPowerCut is I18 for the protection report and the status. They must name exactly the VMs
// of a host that do not work after it has failed.
func (s *Sim) predictPowerCut(p *process, h *host) {
	m := p.core.Manager()
	report, err := m.Protection("")
	if err != nil {
		s.fail("I18", "%v", err)
	}
	h.gone = true // fencing must not bring it back
	s.after(predictionTime-500, func() { h.gone = false })
	report.Risks = slices.DeleteFunc(report.Risks, func(r cluster.Risk) bool { return r.Node != nodeName(h.ID) })
	for _, svc := range m.Status(p.h.ID).Services {
		if svc.Owner != h.ID || svc.State != cluster.Started || s.exempt(i18Protection, subject{service: svc.Name, pinned: report.Pinned}) {
			continue
		}
		atRisk, wasLocal := slices.Contains(report.Unprotected(), svc.Name), h.Broken(svc.Name, "sharing")
		if svc.NoFailoverTarget && !atRisk {
			s.fail("I18", "%s has no failover target, but the protection report has no risk for it", svc.Name)
		}
		s.after(predictionTime-1000, func() {
			works := !wasLocal && slices.ContainsFunc(s.hosts, func(o *host) bool {
				return o.Runs[svc.Name] != nil && !o.Broken(svc.Name, "sharing", "uplink")
			})
			s.trace(0, "predicted: %s at risk %v", svc.Name, atRisk)
			if s.violated(i18Outcome, subject{}, works == atRisk) {
				s.fail("I18", "%s works after the failure of node %d: %v; the protection report said %v", svc.Name, h.ID, works, report.Risks)
			}
		})
	}
}

// prediction is the answer of a dry run.
type prediction struct {
	result cluster.Result
	owner  cluster.NodeID
	steps  []string
}

// predictRequest makes the dry run of a request. checkPrediction compares it with the answer.
func (s *Sim) predictRequest(p *process, w *request, r rgmanager.Request) {
	result, owner, dry := p.core.Manager().Try(r, nil)
	w.predicted = &prediction{result, owner, dry.Steps}
}

// checkPrediction is I18 for dry runs.
func (s *Sim) checkPrediction(w *request, r rgmanager.Reply) {
	if want := w.predicted; want != nil {
		s.trace(0, "predicted: %s %s: %s", w.verb, w.service, want.result)
		if r.Result != want.result || s.violated(i18Owner, subject{}, r.Owner != want.owner) {
			s.fail("I18", "%s %s: %q; the dry run said %s on %d after %q", w.verb, w.service, r, want.result, want.owner, want.steps)
		}
	}
}

// predictor returns the process that predicts the outcome of the current command, or nil.
func (s *Sim) predictor() *process {
	if s.exempt(i18Predicted, subject{}) {
		return nil
	}
	return s.inStep()
}

// atRest returns a process whose cluster has no operation in progress; nil if there is none.
func (s *Sim) atRest() *process {
	p := s.inStep()
	if p == nil || slices.ContainsFunc(p.core.Manager().Names(), func(name string) bool { return p.core.Manager().Activity(name) != "" }) {
		return nil
	}
	return p
}
