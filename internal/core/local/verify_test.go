package local

import (
	"errors"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/core/rgmanager"
)

func TestFenceVerification(t *testing.T) {
	silent, sending, member := ReachabilityChecked{}, ReachabilityChecked{Reachable: true}, ReachabilityChecked{Reachable: true, Member: true}
	unknown := ReachabilityChecked{Err: errors.New("corosync hangs")}
	for _, tt := range []struct {
		name          string
		fabric        bool
		during, after ReachabilityChecked // the run of the agent
		failure       string
	}{
		{"dead, then rebooted", false, silent, sending, ""},
		{"powered off", false, sending, silent, ""},
		{"a member, which the manager verifies", false, member, member, ""},
		{"fabric-fenced", true, sending, sending, ""},
		{"wrong outlet", false, sending, sending, "still answers on the cluster network"},
		{"no answer is not silence", false, unknown, unknown, "cannot be verified: corosync hangs"},
	} {
		now := time.Now()
		c := NewCore(Self{Node: 1}, `<cluster name="c" config_version="1"><clusternodes><clusternode name="n" nodeid="1"/></clusternodes></cluster>`, nil, now)
		fence := rgmanager.Fence{Op: rgmanager.Op{N: 1}, On: 1, Victim: 2, Fabric: tt.fabric}
		c.execute(fence)
		begun := c.end()
		for _, check := range begun[1:] {
			c.Ended(now, check.(*Task), tt.during)
		}
		var sent []string
		for effects := c.Ended(now, begun[0].(*Task), rgmanager.Fenced{Op: fence.Op, Victim: 2}); len(effects) > 0; effects = effects[1:] {
			switch e := effects[0].(type) {
			case *Task:
				now = now.Add(time.Second)
				effects = append(effects, c.Ended(now, e, tt.after)...)
			case Send:
				sent = append(sent, string(e.Data))
			}
		}
		if len(sent) != 1 || !strings.Contains(sent[0], tt.failure) || tt.failure == "" && strings.Contains(sent[0], "the agent") {
			t.Errorf("%s: sent %q; want one result with the failure %q", tt.name, sent, tt.failure)
		}
	}
}

// A node that hears only some members has killed its guests, but still sends.
func TestPowerAgentRunsIfPacketsDisproveTheWitness(t *testing.T) {
	now := time.Now()
	c := NewCore(Self{Node: 1}, `<cluster name="c" config_version="1"><quorumd device="/w" witness="1"/><clusternodes><clusternode name="n" nodeid="1"/>
		<clusternode name="v" nodeid="2"><fence><method name="power"><device name="pdu"/></method></fence></clusternode></clusternodes>
		<fencedevices><fencedevice name="pdu" agent="fence_apc"/></fencedevices></cluster>`, nil, now)
	c.execute(rgmanager.Fence{Op: rgmanager.Op{N: 1}, On: 1, Victim: 2, Witness: true})
	off, sent := false, []string{}
	for effects := c.end(); len(effects) > 0; effects = effects[1:] {
		switch e := effects[0].(type) {
		case *Task:
			var result rgmanager.Event = ReachabilityChecked{Reachable: !off}
			if a, runs := e.Action.(rgmanager.Fence); runs && a.Witness {
				result = a.Witnessed()
			} else if runs {
				off, result = true, rgmanager.Fenced{Op: a.Op, Victim: 2}
			}
			now = now.Add(time.Second)
			c.lag.applied = now
			effects = append(effects, c.Ended(now, e, result)...)
		case Send:
			sent = append(sent, string(e.Data))
		}
	}
	if !off || len(sent) != 1 || strings.Contains(sent[0], "the agent") {
		t.Errorf("the node is off: %v; sent %q; want a power-off, and its success", off, sent)
	}
}
