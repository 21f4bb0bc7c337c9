package conf

import (
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestConsequences(t *testing.T) {
	type impact = cluster.Impact
	for _, c := range []struct {
		effect Effect
		impact impact
		want   string
		harm   bool
	}{
		{Removed, impact{Suspected: "n2"}, "may still be running on n2", false},
		{Removed, impact{From: "n1", Stops: true}, "WILL BE STOPPED on n1 while a member runs release 0.12; disable it first, or use ccs --releasevm a", true},
		{Removed, impact{From: "n1", To: "n1"}, "WILL BE STOPPED on n1 while a member runs release 0.12; disable it first, or use ccs --releasevm a", true},
		{Removed, impact{From: "n1", To: "n1", Frozen: true}, "left running on n1 and no longer managed, because it is frozen", false},
		{Removed, impact{From: "n1", To: "n1", Released: true, Advice: "Promote it"}, "left running on n1, unmanaged and without failover. Promote it", false},
		{Immediate, impact{From: "n1", Stops: true, Problem: "why"}, "WILL BE STOPPED on n1: why", true},
		{NextStart, impact{From: "n1", To: "n2", Stops: true}, "WILL BE STOPPED on n1, and started again", true},
		{NextStart, impact{From: "n1", To: "n1"}, "applies at the next start; keeps running on n1", false},
		{Immediate, impact{From: "n1", To: "n2"}, "WILL BE MIGRATED from n1 to n2", true},
		{Immediate, impact{From: "n1", To: "n1", Problem: "why"}, "keeps running on n1, AGAINST THE NEW RULES: why", true},
		{Immediate, impact{To: "n1"}, "WILL BE STARTED; to keep it off, disable it", true},
		{Whole, impact{From: "n1", To: "n1"}, "WILL BE RESTARTED on n1", true},
		{Whole, impact{From: "n1", To: "n1", Frozen: true}, "applies when unfrozen; keeps running on n1", false},
		{Added, impact{From: "n1", To: "n1"}, "already runs, and is adopted without a restart", false},
		{Added, impact{From: "n1", Stops: true, Problem: "why"}, "already runs, and WILL BE STOPPED on n1: why", true},
		{Added, impact{Problem: "why"}, "not started: why; left running if it already runs", false},
	} {
		c.impact.Service = "vm:a"
		if got := Consequences([]Change{{Service: "vm:a", Effect: c.effect}}, []impact{c.impact}); len(got) != 1 || got[0].Does != c.want || got[0].Harm != c.harm {
			t.Errorf("effect %d with %+v = %q; want %q, harm %v", c.effect, c.impact, got, c.want, c.harm)
		}
	}
}

func TestUpdateNamesTheOtherServices(t *testing.T) {
	got := Consequences([]Change{{Subject: "node n3", Text: "added"}}, []cluster.Impact{{Service: "vm:off", To: "n1"}, {Service: "vm:disabled"},
		{Service: "vm:stays", From: "n1", To: "n1"}, {Service: "vm:goes", From: "n1", Stops: true}})
	if want := "[node n3 added vm:off is stopped (WILL BE STARTED; to keep it off, disable it) vm:goes is running (WILL BE STOPPED on n1)]"; fmt.Sprint(got) != want {
		t.Errorf("Consequences = %v; want %s", got, want)
	}
}

func TestNoPromiseWithoutAForecast(t *testing.T) {
	for effect := Added; effect < Indirect; effect++ {
		if got := Consequences([]Change{{Service: "vm:a", Effect: effect}}, nil)[0]; !strings.HasSuffix(got.Does, "is unknown") || !got.Harm {
			t.Errorf("effect %d = %+v", effect, got)
		}
	}
}
