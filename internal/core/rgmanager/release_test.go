package rgmanager_test

import (
	"strings"
	"testing"

	"fangnetz/internal/core/rgmanager"
)

// The VM moves while the nodes store the new file, so libvirt on its new node has no definition of it.
func TestReleaseOfAVMThatMovesMeanwhile(t *testing.T) {
	text := strings.NewReplacer(`<vm name="off" autostart="0"/>`, "", `config_version="1"`, `config_version="2"`).Replace(incidentConf)
	for _, moves := range []bool{false, true} {
		m := managerAfter(t, "enable off")
		proposal := rgmanager.ReleaseProposed{Proposed: rgmanager.Proposed{ID: "release", From: 1, Text: text}, Release: rgmanager.Release{Service: "vm:off", Owner: 1}}
		stages := actionsOf[rgmanager.Stage](m.Step(proposal))
		if moves {
			migration := actionsOf[rgmanager.Migrate](m.Step(rgmanager.Request{ID: "move", From: 1, Verb: "migrate", Service: "vm:off", Target: 2}))
			if len(migration) != 1 {
				t.Fatalf("the request orders %v; want one migration", migration)
			}
			m.Step(rgmanager.Done{Op: migration[0].Op, Node: 1})
		}
		var actions []rgmanager.Action
		for _, stage := range stages {
			actions = m.Step(rgmanager.Done{Op: stage.Op, Node: stage.On})
		}
		if activated := len(actionsOf[rgmanager.Activate](actions)) > 0; activated == moves {
			t.Errorf("moves %v: the last step orders %v", moves, actions)
		}
		if entry := actionsOf[rgmanager.History](actions)[0].Entry; !moves && entry.Reason != "the VM was released" {
			t.Errorf("the history has %+v; want the release as the reason", entry)
		}
	}
}
