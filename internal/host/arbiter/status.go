package arbiter

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

const queryTimeout = 5 * time.Second

func queryStatus(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	output, err := exec.CommandContext(ctx, "corosync-qdevice-tool", "-s", "-v").Output()
	if err != nil {
		return "", fmt.Errorf("%s is not responding (%v); see %s", program, err, qdevice.LogFile)
	}
	return string(output), nil
}

// observer turns successive outputs of corosync-qdevice-tool into the status of the quorum device.
type observer struct {
	settings  conf.Arbiter
	since     int64
	connected bool            // corosync-qdevice is connected to corosync-qnetd
	members   cluster.NodeIDs // the membership at the arbiter's latest reply
	decision  *cluster.SplitDecision
}

func (o *observer) observe(output string, err error, now time.Time) *cluster.QuorumDevice {
	a := o.settings
	d := &cluster.QuorumDevice{Kind: cluster.DeviceArbiter, Name: a.Host, Votes: a.Votes, Decision: o.decision}
	if err != nil {
		o.since, d.Problem = 0, err.Error()
		return d
	}
	fields := map[string]string{}
	for line := range strings.Lines(output) {
		key, value, _ := strings.Cut(line, ":")
		fields[key] = strings.TrimSpace(value)
	}
	o.since, o.connected = cmp.Or(o.since, now.Unix()), fields["State"] == "Connected"
	poll := fields["Poll timer running"]
	d.Running, d.Since, d.Voting = true, o.since, strings.Contains(poll, "cast vote")
	switch {
	case !o.connected:
		d.Problem = fmt.Sprintf("no connection to corosync-qnetd on %s, port %d; check that service, the network and %s", a.Host, a.Port, qdevice.LogFile)
	case !d.Voting:
		d.Problem = "the arbiter does not vote for this partition"
	}
	if answered := strings.HasPrefix(poll, "Yes"); answered {
		o.noteDecision(fields, d)
	}
	return d
}

// noteDecision records whether this partition won the arbiter's vote, and why, if the membership has lost
// nodes since the arbiter's previous reply.
func (o *observer) noteDecision(fields map[string]string, d *cluster.QuorumDevice) {
	var members cluster.NodeIDs
	for word := range strings.SplitSeq(fields["Membership node list"], ", ") {
		if id, err := strconv.ParseUint(word, 10, 32); err == nil {
			members = members.With(cluster.NodeID(id))
		}
	}
	_, sequence, _ := strings.Cut(fields["Ring ID"], ".")
	ring, err := strconv.ParseUint(sequence, 16, 64)
	if lost := slices.ContainsFunc(o.members, func(id cluster.NodeID) bool { return !members.Has(id) }); lost && err == nil {
		rule := fmt.Sprintf("the arbiter chose it among the partitions that it reaches (algorithm %s, tie_breaker %s)", o.settings.Algorithm, o.settings.TieBreaker)
		o.decision = &cluster.SplitDecision{Ring: ring, Members: members, Won: d.Voting, Reason: cmp.Or(d.Problem, rule)}
	}
	o.members, d.Decision = members, o.decision
}
