package arbiter

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/model/conf"
)

func TestObserver(t *testing.T) {
	o := observer{settings: conf.Arbiter{Host: "arbiter", Port: 5403}}
	for _, step := range []struct {
		ring, members, poll, state string
		problem, decision          string
	}{
		{"1.9", "1, 2", "No", "Connect failed", "no connection to corosync-qnetd on arbiter", ""},
		{"1.9", "1, 2", "Yes (cast vote)", "Connected", "", ""},
		{"2.d", "2", "No", "Connected", "does not vote", ""}, // the answer is pending
		{"2.d", "2", "Yes", "Connected", "does not vote", "13 false"},
		{"1.11", "1, 2", "Yes (cast vote)", "Connected", "", "13 false"},
		{"2.15", "2", "Yes (cast vote)", "Connected", "", "21 true"},
	} {
		output := fmt.Sprintf("Ring ID:\t\t%s\nMembership node list:\t%s\nPoll timer running:\t%s\nState:\t\t\t%s\n", step.ring, step.members, step.poll, step.state)
		d, decision := o.observe(output, nil, time.Now()), ""
		if d.Decision != nil {
			decision = fmt.Sprint(d.Decision.Ring, d.Decision.Won)
		}
		if d.Voting != (step.problem == "") || !strings.Contains(d.Problem, step.problem) || decision != step.decision {
			t.Errorf("%+v: got %+v with decision %q", step, d, decision)
		}
	}
	if d := o.observe("", errors.New("it hangs"), time.Now()); d.Running || d.Voting || d.Problem != "it hangs" {
		t.Errorf("without an answer: %+v", d)
	}
}
