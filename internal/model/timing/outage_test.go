package timing

import (
	"testing"
	"time"
)

func TestOutageInequalities(t *testing.T) {
	for setting := time.Second; setting <= time.Hour; setting += 7 * time.Second {
		for _, services := range []bool{false, true} {
			o := DeriveOutage(Settings{Outage: setting, Inquorate: 10 * time.Second}, services)
			if o.Stop < setting+2*Heartbeat || o.Limit <= o.Stop {
				t.Errorf("O1 fails for %v: %+v", setting, o)
			}
			for _, device := range []time.Duration{0, DeviceTimeout, time.Minute} {
				if wait := OutageWait(o.Limit, device); wait <= o.Limit+max(device, BackupKill+Feed) {
					t.Errorf("O2 fails for %v and a device of %v: %v", setting, device, wait)
				}
			}
		}
	}
	if o := DeriveOutage(Settings{Inquorate: time.Minute}, true); o != (Outage{}) || OutageWait(o.Limit, DeviceTimeout) != 0 {
		t.Errorf("without the setting, the deadlines are %+v", o)
	}
}
