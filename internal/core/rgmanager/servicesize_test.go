package rgmanager

import (
	"testing"

	"fangnetz/internal/model/cluster"
)

func TestServiceNeedsItsDeviceAtFullSize(t *testing.T) {
	m := members(t, NewestProtocol, `<service name="s" autostart="0"/>`)
	s := m.Services["service:s"]
	report := func(id cluster.NodeID, size int64) {
		facts := cluster.ServiceFacts{Disks: []cluster.ServiceDevice{{Path: "/dev/a", ID: "wwn", Size: size}}}
		m.Step(HealthChanged{Node: id, Health: cluster.NodeHealth{Services: map[string]cluster.ServiceFacts{s.name: facts}}})
	}
	want := func(when string, unfit bool) {
		t.Helper()
		if got, grown := m.mismatch(s, 2), m.GrownDevices(2); got != "" != unfit || len(grown) > 0 != unfit {
			t.Errorf("%s: node 2 has the mismatch %q, and must rescan %v", when, got, grown)
		}
	}
	report(1, 10)
	report(2, 10)
	m.noteStart(s, 1, "")
	report(3, 30)
	want("only a standby was rescanned", false)
	report(1, 20)
	want("the owner was rescanned", true)
	report(1, 0)
	want("the owner has deactivated the volume", true)
	report(2, 0)
	want("the size on node 2 is unknown", false)
	report(2, 10)
	report(1, 10)
	want("the device was shrunk", false)
}

func TestEnableAcceptsShrunkDevice(t *testing.T) {
	m := members(t, NewestProtocol, `<service name="s" autostart="0"/>`)
	m.Services["service:s"].Trials.Sizes = map[string]int64{"/dev/a": 20}
	m.Step(DevicesReplaced{From: 1, Service: "service:s", Shrunk: map[string]int64{"/dev/a": 10, "/dev/removed": 5}})
	if got := m.ServiceSizes("service:s"); len(got) != 1 || got["/dev/a"] != 10 {
		t.Errorf("the service needs %v; want 10 bytes of /dev/a", got)
	}
}
