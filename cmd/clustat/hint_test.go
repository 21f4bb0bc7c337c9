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

func TestRollingRebootIsShown(t *testing.T) {
	st := cluster.Status{Quorate: true, Reboot: &cluster.RebootPlan{State: cluster.PlanRunning, Waiting: "the node has not returned",
		Nodes: []cluster.RebootNode{{Name: "a", Step: cluster.RebootDone}, {Name: "b", Step: cluster.RebootRebooting}}}}
	if got, want := rebootHint(st), "Rolling reboot, node 2 of 2: b: rebooting (the node has not returned).\n"; got != want {
		t.Errorf("hint = %q; want %q", got, want)
	}
	var b strings.Builder
	if renderJSON(&b, st, options{}); !strings.Contains(b.String(), `"step": "rebooting"`) {
		t.Errorf("the JSON lacks the step:\n%s", &b)
	}
	if st.Reboot.Nodes[1].Step = cluster.RebootDone; rebootHint(st) != "" {
		t.Errorf("hint after the end = %q", rebootHint(st))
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

func TestHintOffersNoAcknowledgementForARunningNode(t *testing.T) {
	st := cluster.Status{Quorate: true, Members: []cluster.Member{{ID: 1, Name: "a"}, {ID: 2, Name: "b"}},
		Fencing: []cluster.Fencing{{Node: 1, LastError: "a is running the cluster", Running: true}}}
	if got := fencingHint(st); !strings.Contains(got, "a is running the cluster") || strings.Contains(got, "fence_ack_manual") {
		t.Errorf("hint = %q; want the cause without the remedy", got)
	}
}

func TestDeviceWithoutAVoteIsExplained(t *testing.T) {
	st := cluster.Status{Device: &cluster.QuorumDevice{Kind: cluster.DeviceDisk, Problem: "node 1 had the vote and is silent"}}
	if got := deviceHint(st); got != "The quorum disk does not vote: node 1 had the vote and is silent.\n" {
		t.Errorf("hint = %q", got)
	}
	if st.Device.Voting = true; deviceHint(st) != "" {
		t.Errorf("hint = %q for a device that votes", deviceHint(st))
	}
}
