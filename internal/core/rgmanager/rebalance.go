package rgmanager

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"fangnetz/internal/core/placement"
	"fangnetz/internal/core/reason"
	"fangnetz/internal/model/cluster"
)

// A rebalance performs the best single live migration, waits for it, and repeats until no migration helps.
// Each migration reduces either the anti-affinity violations or the higher load (memory utilization) of its
// two nodes. A rebalance therefore terminates, and a second run finds nothing to do.

// These limits ensure that a migration is worth its cost. They cap the load of the target before and after
// the migration, as a percentage of the load of the source. They do not apply if the source's memory is
// overcommitted, or if the migration reduces anti-affinity violations.
const (
	maxTargetLoadBefore = 80
	maxTargetLoadAfter  = 95
)

// rebalance is the state of clusvcadm --rebalance.
type rebalance struct {
	Request Request
	Began   Time
	Moved   int
	// Service names the VM that is being migrated to Target. It is empty between migrations.
	Service string
	Target  cluster.NodeID
	// Failed maps each VM whose last migration failed to the target of that migration.
	Failed map[string]cluster.NodeID
	// Refused maps a VM to the targets to which its migration failed before any memory was transferred. Only
	// after such a failure is the migration retried, with another target.
	Refused map[string]cluster.NodeIDs `json:",omitempty"`
}

func (r *rebalance) refused(name string, target cluster.NodeID) {
	if r.Refused == nil {
		r.Refused = map[string]cluster.NodeIDs{}
	}
	r.Refused[name] = r.Refused[name].With(target)
}

// mayTry reports whether a VM may be migrated to a target, given its earlier failures in this rebalance.
func (r *rebalance) mayTry(name string, target cluster.NodeID) bool {
	failedOn, refused := r.Failed[name], r.Refused[name]
	return (failedOn == 0 || refused.Has(failedOn)) && !refused.Has(target)
}

// improvement is a migration that a rebalance could perform, and how much it would help.
type improvement struct {
	service   *service
	target    cluster.NodeID
	separated int             // how many fewer anti-affinity peers the target has than the source
	score     placement.Score // the target's domain score; set only if `separated` is not 0
	relief    int64           // how much the higher load of the two nodes falls
}

func (a improvement) compare(b improvement) int {
	return cmp.Or(cmp.Compare(a.separated, b.separated), cmp.Compare(a.score, b.score), cmp.Compare(a.relief, b.relief))
}

func (m *Manager) beginRebalance(r Request) {
	if m.Rebalance != nil {
		m.replyNow(&r, cluster.TryAgain, 0, "a rebalance is already in progress")
		return
	}
	m.Rebalance = &rebalance{Request: r, Began: m.Now, Failed: map[string]cluster.NodeID{}}
}

// rebalanceMove returns the next migration of a rebalance. If there is none left, it answers the request.
func (m *Manager) rebalanceMove() (*service, *job) {
	r := m.Rebalance
	if r == nil {
		return nil, nil
	}
	switch s := m.Services[r.Service]; {
	case s == nil:
	case s.Job != nil:
		return nil, nil
	case !m.Quorate:
		m.endRebalance(cluster.TryAgain, reason.New(whyOutcomeUnknown).String())
		return nil, nil
	case s.Owner == r.Target:
		r.Moved++
		delete(r.Failed, s.name)
	default:
		r.Failed[s.name] = r.Target
	}
	r.Service = ""
	switch {
	case !m.Quorate:
		m.endRebalance(cluster.NoQuorum, "")
	case m.inMaintenance():
		m.endRebalance(cluster.TryAgain, m.maintenancePhase().Notice())
	case m.Locked:
		m.endRebalance(cluster.TryAgain, reason.New(whyLocked).String())
	case m.anyNode((*node).victim):
		m.endRebalance(cluster.FencePending, "")
	default:
		untried := func(s *service, id cluster.NodeID) bool { return r.mayTry(s.name, id) }
		return m.improve(m.safeImprovement(func(risky riskyMoves) improvement { return m.bestImprovement(risky, untried) }))
	}
	return nil, nil
}

func (m *Manager) improve(next improvement, skipped []skippedMove) (*service, *job) {
	s := next.service
	if s == nil {
		var lines []string
		for _, move := range skipped[:min(len(skipped), maxOthers)] {
			lines = append(lines, fmt.Sprintf("%s was not moved to %s, because that would add a risk. %s", move.service.name, m.nodeName(move.target), move.risk))
		}
		m.endRebalance(cluster.Success, "", lines...)
		return nil, nil
	}
	why := reason.New(whyUneven, m.nodeName(s.Owner), m.nodeName(next.target))
	if next.separated > 0 {
		why = reason.New(whySeparate, s.group.name)
	}
	m.Rebalance.Service, m.Rebalance.Target = s.name, next.target
	return s, &job{Kind: migrate, Origin: s.Owner, Target: next.target, Why: why}
}

// rebalances reports whether the job is a migration of a rebalance.
func (j *job) rebalances() bool {
	first := j.Why.Parts()[0].Code
	return first == whyUneven || first == whySeparate
}

func (m *Manager) endRebalance(result cluster.Result, interruption string, skipped ...string) {
	r := m.Rebalance
	m.Rebalance = nil
	lines := append([]string{cluster.Plural(r.Moved, "live migration")}, skipped...)
	if interruption != "" {
		lines = slices.Insert(lines, 0, interruption)
	}
	for _, name := range slices.Sorted(maps.Keys(r.Failed)) {
		if s := m.Services[name]; s == nil || !m.libvirtJudges(s, r.Failed[name]) { // a predicted refusal is no failure
			result = cmp.Or(result, cluster.Failure)
		}
		lines = append(lines, fmt.Sprintf("%s did not migrate to %s; see clustat --history %[1]s", name, m.nodeName(r.Failed[name])))
	}
	for _, v := range m.violations() {
		lines = append(lines, v.Describe(m.nodeName(v.Node)))
	}
	m.do(Reply{On: r.Request.From, ID: r.Request.ID, Result: result, Problem: strings.Join(lines, "\n")})
	m.addHistory(cluster.Entry{Began: r.Began, What: cluster.Rebalance.Entry(), By: r.Request.By, Result: result}, reason.Literal(strings.Join(lines, "; ")))
}

// bestImprovement returns the most useful migration that `suits` accepts; its service is nil if there is none.
func (m *Manager) bestImprovement(risky riskyMoves, suits func(*service, cluster.NodeID) bool) (chosen improvement) {
	online := m.eligible()
	for _, s := range m.order {
		if !online.Has(s.Owner) || m.pinned(s, forRebalance) != unpinned {
			continue
		}
		for _, id := range online {
			next, helps := m.benefit(s, id, online)
			leads := helps && (chosen.service == nil || next.compare(chosen) > 0)
			if leads && !risky.covers(s, id) && suits(s, id) && m.acceptsOptionalMove(s, id, online) {
				chosen = next
			}
		}
	}
	return chosen
}

// acceptsOptionalMove reports whether a node can take a running VM that could as well stay where it is.
func (m *Manager) acceptsOptionalMove(s *service, id cluster.NodeID, online cluster.NodeIDs) bool {
	return !m.changesCPU(s, id) && m.mayTry(s, id) && !m.lacksMemory(s, id) && m.fit(s, id, online).Allowed()
}

// domainScore returns how the service's failover domain rates a node, wherever the service runs.
func (s *service) domainScore(id cluster.NodeID, online cluster.NodeIDs) placement.Score {
	score, _ := s.domain.Score(id, 0, online)
	return score
}

// benefit rates the migration of a VM to a node. Only anti-affinity can justify a move to a node that the
// VM's failover domain rates lower.
func (m *Manager) benefit(s *service, id cluster.NodeID, online cluster.NodeIDs) (_ improvement, helps bool) {
	from, to := m.capacity(s.Owner), m.capacity(id)
	source, target := load(from, 0), load(to, s.Demand.Memory)
	i := improvement{service: s, target: id, separated: m.comparePeers(s, s.Owner, id), relief: source - max(target, load(from, -s.Demand.Memory))}
	if i.separated != 0 {
		i.score = s.domainScore(id, online)
		return i, i.separated > 0
	}
	uneven := load(to, 0)*100 <= source*maxTargetLoadBefore && target*100 <= source*maxTargetLoadAfter
	worthwhile := to != nil && i.relief > 0 && (uneven || source > fullLoad)
	return i, worthwhile && s.domainScore(id, online) >= s.domainScore(s.Owner, online)
}
