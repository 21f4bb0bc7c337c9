package main

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

// slow is a cmand that becomes quorate at one question, a member at another,
// and breaks at a third; 0: never.
type slow struct {
	wire.Backend
	asked, quorate, member, breaks int
}

func (s *slow) Status(context.Context) (cluster.Status, error) {
	s.asked++
	if s.asked == s.breaks {
		return cluster.Status{}, errors.New("cmand is stopping")
	}
	reached := func(at int) bool { return at > 0 && s.asked >= at }
	return cluster.Status{Local: 1, Quorate: reached(s.quorate), Members: []cluster.Member{{ID: 1, Configured: true, Online: true, Manager: reached(s.member)},
		{ID: 2, Configured: true, Online: reached(s.member)}}}, nil
}

// What is waited for is told every ten seconds.
func TestJoinTellsWhatItWaitsFor(t *testing.T) {
	for name, c := range map[string]struct {
		s    slow
		old  bool
		args []string
		want result
	}{
		"quorum comes":          {slow{quorate: 25}, false, []string{"-q", "60"}, result{"", "fence_tool: delaying for quorum\nfence_tool: delaying for quorum\n", 0}},
		"quorum does not come":  {slow{}, false, []string{"-q", "15"}, result{"", "fence_tool: delaying for quorum\nfence_tool: continuing without quorum\n", 0}},
		"all come":              {slow{quorate: 1, member: 15}, false, []string{"-q", "-1", "-m", "-1", "-w", "-1"}, result{"", "fence_tool: delaying for members\n", 0}},
		"it is lost":            {slow{breaks: 4}, false, []string{"-q", "-1"}, result{"", "fence_tool: lost cman connection\n", 1}},
		"it is joined":          {slow{quorate: 1, member: 14}, false, []string{"-w", "30"}, result{"", "fence_tool: waiting for fenced to join the fence group.\n", 0}},
		"2.x, quorum comes":     {slow{quorate: 14}, true, nil, result{"fence_tool: waiting for cluster quorum\n", "", 0}},
		"2.x, it is joined":     {slow{quorate: 1, member: 14}, true, []string{"-w"}, result{"Waiting for fenced to join the fence group.\n", "", 0}},
		"2.x, it is not joined": {slow{quorate: 1}, true, []string{"-w", "-t", "3"}, result{"Error joining the fence group.\n", "", 1}},
	} {
		t.Run(name, func(t *testing.T) {
			wiretest.Serve(t, &c.s, false)
			var stdout, stderr bytes.Buffer
			cmd := &command{stdout: &stdout, stderr: &stderr, client: wire.New(""), second: time.Millisecond, old: c.old}
			got := result{"", "", cmd.run(t.Context(), append([]string{"fence_tool", "join"}, c.args...))}
			if got.stdout, got.stderr = stdout.String(), stderr.String(); got != c.want {
				t.Errorf("join %q: %+v; want %+v", c.args, got, c.want)
			}
		})
	}
}
