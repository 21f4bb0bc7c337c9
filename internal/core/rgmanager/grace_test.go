package rgmanager

import (
	"testing"

	"fangnetz/internal/core/fencewait"
	"fangnetz/internal/model/cluster"
)

func TestWaitNamesARejectedLogin(t *testing.T) {
	waitAfter := func(unknown fencewait.Cause) FenceWait {
		fence := "<fence>" + powerMethod(0) + "</fence>"
		m, err := New(`<cluster name="c" config_version="1"><clusternodes><clusternode name="a" nodeid="1"/><clusternode name="b" nodeid="2"/>
<clusternode name="c" nodeid="3">` + fence + `</clusternode></clusternodes>
<fencedevices><fencedevice name="bmc" agent="fence_ipmilan"/></fencedevices><rm outage_timeout="180"/></cluster>`)
		if err != nil {
			t.Fatal(err)
		}
		m.Step(View{Quorate: true, Protocol: NewestProtocol, Online: cluster.NodeIDs{1, 2, 3}, Members: []Member{{Node: 1}, {Node: 2}, {Node: 3}}})
		stay := []Member{m.Member(1), m.Member(2)}
		asked := actionsOf[Inquire](m.Step(View{Quorate: true, Protocol: NewestProtocol, Online: cluster.NodeIDs{1, 2}, Members: stay}))
		if len(asked) != 1 {
			t.Fatalf("the loss begins the inquiries %v; want one", asked)
		}
		m.Step(Inquired{Op: asked[0].Op, About: 3, DeviceAnswers: true, PowerUnknown: unknown})
		return m.FenceWait(3)
	}
	powered := waitAfter("")
	if powered.Cause != fencewait.Powered {
		t.Fatalf("after an answer, the wait is %+v; want the cause %s", powered, fencewait.Powered)
	}
	want := powered
	want.Cause = fencewait.LoginRejected
	got := waitAfter(fencewait.LoginRejected)
	if got != want {
		t.Errorf("after a rejected login, the wait is %+v; want %+v", got, want)
	}
}
