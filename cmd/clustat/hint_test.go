package main

import (
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestFencingHint(t *testing.T) {
	st := cluster.Status{Quorate: true, Members: []cluster.Member{{ID: 1, Name: "a"}, {ID: 2, Name: "b"}},
		Fencing: []cluster.Fencing{{Node: 2}}, Services: []cluster.Service{{State: cluster.Uninitialized}}}
	if got := fencingHint(st); !strings.Contains(got, "fenced: b.") {
		t.Errorf("quorate: %q", got)
	}
	st.Quorate = false
	if got := fencingHint(st); got != "" {
		t.Errorf("inquorate: %q", got)
	}
}

func TestHistoryName(t *testing.T) {
	st := cluster.Status{Services: []cluster.Service{{Name: "vm:a"}, {Name: "vm:b"}, {Name: "service:b"}}}
	for typed, want := range map[string]string{"a": "vm:a", "b": "service:b", "c": "service:c", "service:a": "service:a"} {
		if got := *historyName(st, typed); got != want {
			t.Errorf("%s: got %s, want %s", typed, got, want)
		}
	}
}

func TestHintNamesTheFailingFenceDevice(t *testing.T) {
	st := cluster.Status{Quorate: true, Members: []cluster.Member{{ID: 1, Name: "a"}, {ID: 2, Name: "b"}},
		Fencing: []cluster.Fencing{{Node: 2}}, Services: []cluster.Service{{State: cluster.Recoverable}}}
	if got := fencingHint(st); got != "" {
		t.Errorf("during the first attempt: %q", got)
	}
	st.Fencing[0].Tried = []cluster.Attempt{{Device: "bmc2", Error: "ERROR: Failed: Unable to obtain correct plug status"}}
	want := "b is not fenced, so its services cannot fail over: bmc2: unable to obtain correct plug status.\n"
	if got := fencingHint(st); !strings.HasPrefix(got, want) || !strings.Contains(got, "fence_ack_manual") {
		t.Errorf("hint = %q; want %q and the remedy", got, want)
	}
}
