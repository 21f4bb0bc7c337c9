package rgmanager

import (
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/wiring"
)

// rebooting is a cluster of three in which node 1 has been told to fence node 3.
type rebooting struct {
	*Manager
	members cluster.NodeIDs
	fence   Fence
	powerOn PowerOn
	log     string // the actions that concern the power-on
}

func newRebooting(t *testing.T) *rebooting {
	var nodes string
	for id := 1; id <= 3; id++ {
		nodes += fmt.Sprintf(`<clusternode name="node%d" nodeid="%[1]d"><fence><method name="1"><device name="pdu" plug="%[1]d"/></method></fence></clusternode>`, id)
	}
	m, err := New(`<cluster name="c" config_version="1"><clusternodes>` + nodes + `</clusternodes><fencedevices><fencedevice name="pdu" agent="fence_apc"/></fencedevices></cluster>`)
	if err != nil {
		t.Fatal(err)
	}
	r := &rebooting{Manager: m}
	r.view(1, 2, 3)
	r.step(Audited{Node: 1, Audit: wiring.AllTested(m.Conf())})
	r.view(1, 2)
	if r.fence.Victim != 3 || !r.fence.Split {
		t.Fatalf("the manager orders %+v; want a split reboot of node3", r.fence)
	}
	return r
}

func (r *rebooting) view(ids ...cluster.NodeID) {
	v := View{Quorate: len(ids) > 1, Online: ids}
	for _, id := range ids {
		member := Member{Node: id}
		if r.members.Has(id) {
			member.Incarnation = r.Incarnation(id)
		}
		v.Members = append(v.Members, member)
	}
	r.members = ids
	r.step(v)
}

func (r *rebooting) step(ev Event) {
	for _, a := range r.Step(ev) {
		switch a := a.(type) {
		case Fence:
			r.fence = a
		case PowerOn:
			r.powerOn, r.log = a, r.log+a.String()+"; "
		case StopFencing:
			if a.Op == r.powerOn.Op {
				r.log += "cancelled; "
			}
		case History:
			if a.Entry.What == "power-on" {
				r.log += "reported " + a.Entry.Reason + "; "
			}
		}
	}
}

func (r *rebooting) happen(text string) {
	switch text {
	case "off":
		r.step(Fenced{Op: r.fence.Op, Victim: 3, LeftOff: true})
	case "wrong-plug":
		r.step(Fenced{Op: r.fence.Op, Victim: 3, LeftOff: true, Error: "it still answers"})
	case "rebooted":
		r.step(Fenced{Op: r.fence.Op, Victim: 3})
	case "on":
		r.step(PoweredOn{Op: r.powerOn.Op})
	case "on-fails":
		r.step(PoweredOn{Op: r.powerOn.Op, Error: "timeout"})
	case "fencer-dies":
		r.view(r.members.Without(1)...)
	case "rejoins":
		r.view(1, 2, 3)
	case "ack":
		r.step(Acknowledged{From: 2, Node: 3, Incarnation: r.Incarnation(3)})
	case "fence_node":
		r.step(Fenced{Victim: 3, FenceNode: &ManualFence{From: 2, Incarnation: r.Incarnation(3)}})
	}
}

func TestPowerOn(t *testing.T) {
	for events, want := range map[string]string{
		"off on fencer-dies":       "power on 3 by 1; ",
		"off on-fails fencer-dies": "power on 3 by 1; reported timeout; ",
		"off fencer-dies":          "power on 3 by 1; power on 3 by 2; ",
		"fencer-dies":              "power on 3 by 2; ",
		"wrong-plug":               "power on 3 by 1; ",
		"rebooted fencer-dies":     "",
		"rejoins":                  "",
		"off rejoins on-fails":     "power on 3 by 1; cancelled; ",
		"off fence_node":           "power on 3 by 1; cancelled; ",
		"ack off fencer-dies":      "",
	} {
		r := newRebooting(t)
		for text := range strings.FieldsSeq(events) {
			r.happen(text)
		}
		if r.log != want {
			t.Errorf("%s: %q; want %q", events, r.log, want)
		}
	}
}

func TestRecoveryPrecedesPowerOn(t *testing.T) {
	r := newRebooting(t)
	r.happen("off")
	if state, err := r.CheckInvariants(3); state != down || err != nil {
		t.Errorf("after the power-off the victim is %s, %v; want down", state, err)
	}
}
