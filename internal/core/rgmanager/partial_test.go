package rgmanager_test

import (
	"testing"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

func TestConvalesceWaitsForTheOwnersCmand(t *testing.T) {
	m := managerAfter(t, "partial a; killed node3")
	replies := actionsOf[rgmanager.Reply](m.Step(rgmanager.Request{ID: "1", From: 1, Verb: "convalesce", Service: "service:a"}))
	if job := m.Services["service:a"].Job; len(replies) != 1 || replies[0].Result != cluster.TryAgain || job != nil {
		t.Errorf("replies %+v, job %+v; want %v and no job", replies, job, cluster.TryAgain)
	}
}
