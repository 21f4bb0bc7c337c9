package rgmanager

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

// TestRemediesThatEndAGuestAreAnnounced checks I38.
func TestRemediesThatEndAGuestAreAnnounced(t *testing.T) {
	problem := func(kind cluster.NeedKind, cause cluster.Cause) []cluster.Problem {
		return []cluster.Problem{{Need: cluster.Need{Kind: kind, Name: "x"}, Cause: cause, Severity: cluster.Failing, Services: []string{"vm:t"}}}
	}
	storage, uplink := problem(cluster.NeedMount, ""), []cluster.Problem{cluster.PortlessProblem("br0", "vm:t")}
	for name, c := range map[string]struct {
		problems  []cluster.Problem
		report    Impaired
		announced bool
	}{
		"I/O errors":             {storage, Impaired{Fault: cluster.FaultIO}, true},
		"an idle guest":          {storage, Impaired{Fault: cluster.FaultSilent}, true},
		"a stale handle":         {nil, Impaired{Fault: cluster.FaultIO, Discrepancy: cluster.Discrepancy{Kind: cluster.DiskStale}}, true},
		"the guest's watchdog":   {nil, Impaired{Fault: cluster.FaultWatchdog}, true},
		"a stopped heartbeat":    {nil, Impaired{Fault: cluster.FaultHung}, true},
		"a working guest":        {storage, Impaired{Active: true}, false},
		"a full disk":            {storage, Impaired{Fault: cluster.FaultFull}, false},
		"a migration for a link": {uplink, Impaired{}, false},
	} {
		m := members(t, NewestProtocol, `<vm name="t" autostart="0" fault_timeout="60" heartbeat="agent"/>`)
		s := m.Services["vm:t"]
		m.adopt(s, 1)
		m.Now, m.node(1).Health.Problems = 1_000_000, c.problems
		c.report.Node, c.report.Service, c.report.Op, c.report.Detail = 1, s.name, s.LastOp, "paused"
		m.Step(c.report)
		shown := func() *cluster.FaultRemedy { return m.Status(2).Service(s.name).FaultRestart }
		f := shown()
		if (f != nil) != c.announced {
			t.Errorf("%s: the announcement is %+v", name, f)
		}
		if f == nil {
			continue
		}
		if f.At < 1060 || f.At > 1120 || f.Command != "clusvcadm --freeze vm:t" || m.incident(s) == nil {
			t.Errorf("%s: the announcement is %+v, and the incident %v", name, f, m.incident(s))
		}
		if c.report.Fault == cluster.FaultSilent {
			m.faultTimedOut(s)
			if m.supervise(); shown() == nil || !shown().Overdue {
				t.Errorf("%s: after the timeout, the announcement is %+v", name, shown())
			}
		}
		m.Step(Request{ID: "1", From: 2, Verb: cluster.Freeze, Service: s.name})
		if shown() != nil || m.Timers[s.FaultTimer.N] != nil {
			t.Errorf("%s: the freeze has not prevented the remedy", name)
		}
	}
}

// The alarm of an announced hard stop is critical, so the incident must last while the remedy runs.
func TestIncidentLastsDuringItsRemedy(t *testing.T) {
	storage := []cluster.Problem{{Need: cluster.Need{Kind: cluster.NeedMount, Name: "x"}, Severity: cluster.Failing, Services: []string{"vm:t"}}}
	for fault, problems := range map[cluster.Fault][]cluster.Problem{cluster.FaultIO: storage, cluster.FaultWatchdog: nil, cluster.FaultHung: nil} {
		m := members(t, NewestProtocol, `<vm name="t" autostart="0" fault_timeout="60" heartbeat="agent"/>`)
		s := m.Services["vm:t"]
		m.adopt(s, 1)
		m.Now, m.node(1).Health.Problems = 1_000_000, problems
		m.Step(Impaired{Node: 1, Service: s.name, Op: s.LastOp, Fault: fault, Detail: "paused"})
		run := &dryRun{m: m}
		run.step(Elapsed{Wait: s.FaultTimer, At: m.Now + 120_000})
		if s.Job == nil {
			t.Fatalf("%s: no remedy has begun", fault)
		}
		for ; s.Job != nil; run.todo = run.todo[1:] {
			if got := m.incident(s); got == nil || got.Kind != cluster.IncidentImpaired {
				t.Errorf("%s: the incident is %v while the VM is %s", fault, got, s.State)
			}
			run.end(run.todo[0])
		}
		if got := m.incident(s); got != nil || s.State != cluster.Started {
			t.Errorf("%s: after the remedy, the VM is %s, and the incident is %v", fault, s.State, got)
		}
	}
}
