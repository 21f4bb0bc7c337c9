package main

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestIdleDrainAndUndrain(t *testing.T) {
	for _, tc := range []struct {
		drained, back, hasVM bool
		want                 string
	}{
		{back: true, hasVM: true, want: "not drained"},
		{back: true, drained: true},
		{drained: true, want: "already drained"},
		{drained: true, hasVM: true},
		{},
	} {
		st := cluster.Status{Members: []cluster.Member{{ID: 1, Drained: tc.drained}}}
		if tc.hasVM {
			st.Services = []cluster.Service{{Name: "vm:a", State: cluster.Started, Owner: 1}}
		}
		if got := newMoves(st, 1, tc.back).idle(); got != tc.want {
			t.Errorf("%+v: idle = %q", tc, got)
		}
	}
}
