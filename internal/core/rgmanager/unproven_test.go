package rgmanager

import (
	"testing"

	"fangnetz/internal/model/wiring"
)

func TestDeviceIsUnprovenBeforeAnyAudit(t *testing.T) {
	m, err := New(`<cluster name="c" config_version="1"><quorumd device="/w" witness="1"/><clusternodes>
		<clusternode name="a" nodeid="1"><fence><method name="1"><device name="pdu" plug="1"/></method></fence></clusternode>
		<clusternode name="b" nodeid="2"><fence><method name="1"><device name="pdu" plug="2"/></method></fence></clusternode>
		</clusternodes><fencedevices><fencedevice name="pdu" agent="fence_apc"/></fencedevices></cluster>`)
	if err != nil {
		t.Fatal(err)
	}
	for protocol, want := range map[int]bool{19: false, featureAnyWitness: true} {
		m.protocol = protocol
		if got := m.doubtsPowerOff(2); got != want {
			t.Errorf("protocol %d doubts the device: %v; want %v", protocol, got, want)
		}
	}
	m.protocol = NewestProtocol
	m.Step(Audited{Node: 1, Audit: wiring.AllTested(m.Conf())})
	if m.doubtsPowerOff(2) {
		t.Error("a tested device is doubted")
	}
}
