package rgmanager_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// The tests in this file extend TestPreviewIsWhatHappens to the effects that follow the reply.

// awaitingFailback returns a pair whose node2 was fenced and has rejoined.
func awaitingFailback(t *testing.T, edits ...string) forecastSite {
	text := strings.NewReplacer(edits...).Replace(setupFiles()["pair with witness"])
	return newSetupSite(t, text, []string{"manual", "down LAST", "fence_node LAST", "up LAST"})
}

// endFailbackDelay expires the timers, and returns the operations that follow.
func (s forecastSite) endFailbackDelay() string {
	s.quietly("settle", "")
	_, operations := s.outcome()
	return strings.Join(operations, "; ")
}

func TestReviewOfAPendingFailback(t *testing.T) {
	s := awaitingFailback(t)
	said := fmt.Sprint(s.compareUpdate("domain", func(rm conf.Element) {
		rm.All("vm")[0].Set("domain", "last")
		rm.All("service")[0].Set("domain", "last")
	}))
	got := s.endFailbackDelay()
	for operation, promise := range map[string]string{
		"migrate vm:db from node1 to node2": "when failback_delay ends, it WILL BE MIGRATED to node2",
		"start service:web on node2":        "when failback_delay ends, it WILL BE STOPPED, and started on node2",
	} {
		if !strings.Contains(got, operation) || !strings.Contains(said, promise) {
			t.Errorf("the review is %s, and the end of the delay leads to %q; want %q", said, got, operation)
		}
	}
}

func TestReviewOmitsAnUnrelatedFailback(t *testing.T) {
	s := awaitingFailback(t, `<failoverdomain name="pair">`, `<failoverdomain name="pair" ordered="1">`)
	said := fmt.Sprint(s.compareUpdate("priority", func(rm conf.Element) { rm.All("vm")[0].Set("max_restarts", "7") }))
	if got := s.endFailbackDelay(); !strings.Contains(got, "migrate vm:any") || strings.Contains(said, "vm:any") {
		t.Errorf("the review is %s, and the end of the delay leads to %q", said, got)
	}
}

func TestPreviewOfAPendingFailback(t *testing.T) {
	s := awaitingFailback(t)
	hash, _ := s.Manager().Hash()
	r := rgmanager.Request{ID: "preview", From: 1, Verb: cluster.Restart, Service: "vm:db"}
	if _, _, preview := s.Manager().Try(r, nil); len(preview.Later) > 0 {
		t.Errorf("the preview has the moves %v; want none", preview.Later)
	}
	if after, _ := s.Manager().Hash(); after != hash {
		t.Error("the preview has changed the state")
	}

	s = awaitingFailback(t, `<failoverdomain name="pair">`, `<failoverdomain name="pair" ordered="1">`)
	if _, _, preview := s.Manager().Try(r, nil); len(preview.Later) > 0 {
		t.Errorf("the preview has the unrelated moves %v", preview.Later)
	}
	r.Service = "vm:any"
	_, _, preview := s.Manager().Try(r, nil)
	s.compareRequest(r, "")
	due := s.Manager().Shown(s.Manager().Now)/1000 + 600
	got := s.endFailbackDelay()
	if len(preview.Later) != 1 || !strings.HasSuffix(preview.Later[0].String(), ": "+got) || preview.Later[0].At > due || preview.Later[0].At < due-60 {
		t.Errorf("the preview has %+v, and the end of the delay at %d leads to %q", preview.Later, due, got)
	}
}

// luci's confirmation of a fencing shows WhatIf.
func TestFencingOnRequestIsAsForecast(t *testing.T) {
	for file, text := range setupFiles() {
		if file == "one node" || strings.Contains(file, "without BMCs") {
			continue
		}
		for _, commands := range [][]string{nil, {"drain node1"}, {"maintenance-on"}} {
			s := newSetupSite(t, text, commands)
			last := cluster.NodeID(len(s.Manager().Conf().Nodes))
			f, _ := s.Manager().WhatIf(s.Manager().Online().Without(last), "")
			s.do("fence_node node%d", last)
			s.do("down node%d", last)
			for _, fate := range f.Fates {
				got := s.Status().Service(fate.Service)
				if (got.State == cluster.Started) != (fate.State == cluster.Started) || got.Owner != fate.Owner {
					t.Errorf("%s after %q: %s is %v on node %d; the forecast was %+v", file, commands, got.Name, got.State, got.Owner, fate)
				}
			}
		}
	}
}

func TestPreviewOfADrainWarnsOfTheLostFailover(t *testing.T) {
	const none = "After the drain, no VM or service can fail over."
	for file, survivors := range map[string]bool{"pair with witness": false, "three nodes": true} {
		s := newSetupSite(t, setupFiles()[file], []string{"unfreeze frozen"})
		_, _, preview := s.Manager().Try(rgmanager.Request{ID: "preview", From: 1, Verb: cluster.Drain, Target: 1}, nil)
		s.do("drain node1")
		before := s.Status()
		s.do("fence_node node2")
		s.do("down node2")
		if slices.Contains(preview.Warnings, none) == survivors {
			t.Errorf("%s: the warnings are %q", file, preview.Warnings)
		}
		for _, got := range s.Status().Services {
			staysDown := before.Service(got.Name).Owner != 0 && got.Owner == 0 && got.Name != "vm:far" // vm:far has only one node
			if !survivors && staysDown != strings.Contains(fmt.Sprint(preview.Warnings), got.Name) || survivors && staysDown {
				t.Errorf("%s: %s is %v; the warnings were %q", file, got.Name, got.State, preview.Warnings)
			}
		}
	}
}

func TestPreviewOfTheEndOfMaintenance(t *testing.T) {
	for _, loss := range []string{"down node2", "cut node2"} {
		t.Run(loss, func(t *testing.T) {
			newSetupSite(t, setupFiles()["pair with witness"], []string{"migrate any node2", "maintenance-on", "manual", loss}).compareEndOfMaintenance()
		})
	}
}

func (s forecastSite) compareEndOfMaintenance() {
	_, _, preview := s.Manager().Try(rgmanager.Request{ID: "preview", From: 1, Verb: cluster.MaintenanceOff}, nil)
	s.do("maintenance-off")
	f, _ := s.Manager().WhatIf(cluster.NodeIDs{1}, "") // the alarm shows this forecast
	if s.Status().Manager.Maintenance != cluster.LeavingMaintenance {
		s.Fatal("the mode does not wait for the fencing")
	}
	s.do("settle")
	_, operations := s.outcome()
	said := strings.Join(preview.Steps, "\n")
	for _, want := range append(operations, "start vm:any on node1", "the fencing switches off", "vm:far stays down: ") {
		if !strings.Contains(said, want) {
			s.Errorf("the preview lacks %q:\n%s", want, said)
		}
	}
	for _, fate := range f.Fates {
		if got := s.Status().Service(fate.Service); got.State != fate.State || got.Owner != fate.Owner {
			s.Errorf("%s is %v on node %d; the forecast was %+v", got.Name, got.State, got.Owner, fate)
		}
	}
}

func TestOnlyAPlacingRequestRatesTheNodes(t *testing.T) {
	s := pairWithWitness(t)
	for verb, want := range map[cluster.Verb]bool{cluster.Disable: false, cluster.Freeze: false, cluster.Relocate: true} {
		if _, _, preview := s.Manager().Try(rgmanager.Request{Verb: verb, Service: "vm:v0"}, nil); (len(preview.Candidates) > 0) != want {
			t.Errorf("%s has the candidates %v", verb, preview.Candidates)
		}
	}
}
