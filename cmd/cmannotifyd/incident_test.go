package main

import (
	"testing"
	"time"

	"fangnetz/internal/model/cluster"
)

func TestIncidentsAreReportedOnce(t *testing.T) {
	down := cluster.Service{Name: "vm:web", State: cluster.Stopped, Incident: &cluster.Incident{Kind: cluster.IncidentDown, Cause: "no disk"}}
	starting, started := cluster.Service{Name: "vm:web", State: cluster.Starting}, cluster.Service{Name: "vm:web", State: cluster.Started}
	in, now := incidents{open: map[string]*incident{}}, time.Now()
	for i, step := range []struct {
		service cluster.Service
		lasts   time.Duration
		want    string
	}{
		{down, time.Second, ""},
		{started, time.Hour, ""},
		{down, incidentDelay, "vm:web is down: no disk"},
		{starting, time.Hour, ""},
		{down, time.Hour, ""},
		{started, incidentDelay, "the incident of vm:web is resolved"},
		{started, time.Hour, ""},
	} {
		in.observe(cluster.Status{Quorate: true, Services: []cluster.Service{step.service}}, now)
		now = now.Add(step.lasts)
		got := ""
		for _, ev := range in.due(now) {
			got += ev.text
		}
		if got != step.want {
			t.Errorf("step %d: %q; want %q", i, got, step.want)
		}
	}
}

func TestStoppedRebootIsReported(t *testing.T) {
	in, now := incidents{open: map[string]*incident{}}, time.Now()
	for _, step := range []struct {
		incident *cluster.Incident
		want     string
	}{
		{&cluster.Incident{Kind: cluster.IncidentStopped, Cause: "a hook failed"}, "the rolling reboot is stopped: a hook failed"},
		{nil, "the incident of the rolling reboot is resolved"},
	} {
		in.observe(cluster.Status{Quorate: true, Reboot: &cluster.RebootPlan{Incident: step.incident}}, now)
		now = now.Add(incidentDelay)
		if got := in.due(now); len(got) != 1 || got[0].text != step.want {
			t.Errorf("events = %+v; want %q", got, step.want)
		}
	}
}

func TestWaitForNewerStateIsReported(t *testing.T) {
	in, now := incidents{open: map[string]*incident{}}, time.Now()
	waiting := cluster.Service{Name: "vm:web", Incident: &cluster.Incident{Kind: cluster.IncidentBlocked, Cause: "node2 ran the cluster more recently"}}
	in.observe(cluster.Status{Services: []cluster.Service{waiting}}, now)
	if got := in.due(now.Add(incidentDelay)); len(got) != 1 || got[0].quorum != "0" || got[0].environment["CAUSE"] != waiting.Incident.Cause {
		t.Errorf("events = %+v; want the incident, without quorum", got)
	}
	in.observe(cluster.Status{Services: []cluster.Service{{Name: "vm:web"}}}, now)
	if got := in.due(now.Add(time.Hour)); len(got) != 0 {
		t.Errorf("events = %+v; want none while quorum is still missing", got)
	}
}
