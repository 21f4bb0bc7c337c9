package timing

import (
	"testing"
	"time"
)

func TestShortInequalities(t *testing.T) {
	if ShortOutage+RingEcho(time.Hour) >= ShortLease || ShortLapse <= ShortLease {
		t.Error("S1 does not hold")
	}
	if sixthRetransmission := 63 * 210 * time.Millisecond; ShortOutage > sixthRetransmission || sixthRetransmission+Feed >= ShortLease {
		t.Error("the lease does not outlast the retransmission that follows ShortOutage")
	}
	for device := 2 * time.Second; device <= 3*DeviceTimeout; device += time.Second {
		window := min(device, DeviceTimeout)
		if ShortFeed(device)-PetPause+window <= ShortLease || ShortFeed(device) <= ShortBeat {
			t.Errorf("S2 does not hold for a device of %v", device)
		}
		if ended := ShortEnded(device); ended <= ShortFeed(device)+ResetTime(device) || ended <= ShortLapse {
			t.Errorf("S3 does not hold for a device of %v", device)
		}
		if ShortEnded(device+time.Second) < ShortEnded(device) {
			t.Errorf("S4 does not hold for a device of %v", device)
		}
	}
}
