package timing

import (
	"math/rand/v2"
	"testing"
	"time"
)

const second = time.Second

// forAll calls f for tokens of 1 to 120 s and 2 to 32 nodes, each with default, extreme and
// random values of consensus and inquorate_timeout.
func forAll(f func(Settings)) {
	rng := rand.New(rand.NewPCG(1, 1))
	between := func(low, high time.Duration) time.Duration {
		return (low + time.Duration(rng.Int64N(int64(high-low)))).Truncate(time.Millisecond)
	}
	for token := second; token <= 120*second; token += second / 2 {
		for nodes := 2; nodes <= 32; nodes++ {
			for _, consensus := range []time.Duration{0, second / 20, between(second/20, 2*token), between(token, 600*second)} {
				for _, inquorate := range []time.Duration{10 * second, 60 * second, between(10*second, 3600*second)} {
					f(Settings{Nodes: nodes, Token: token, Consensus: consensus, Inquorate: inquorate})
					f(Settings{Nodes: nodes, Token: token, Consensus: consensus, Inquorate: inquorate, Device: between(token, 3*token)})
					f(Settings{Nodes: nodes, Token: token, Consensus: consensus, Inquorate: inquorate, Device: token, Stall: token + inquorate/2 + 3*second})
				}
			}
		}
	}
}

// The numbers are those of README.md.
func TestInequalities(t *testing.T) {
	forAll(func(s Settings) {
		d := Derive(s)
		ascending := func(rule string, times ...time.Duration) {
			for i := 1; i < len(times); i++ {
				if times[i-1] > times[i] {
					t.Fatalf("%s: %v is not ascending for %+v", rule, times, s)
				}
			}
		}
		detection := s.Token + d.Consensus + s.Device
		ascending("T1", d.Lease+s.Inquorate/2+Feed+BackupKill+second, d.FabricVMWait)
		ascending("T2", d.Lease+s.Inquorate+5*second, min(d.FabricServices, d.Watchdog))
		ascending("T3", 4*KnetTick, 4*d.Ping, d.Probe, d.Confirm)
		ascending("T3", d.Ping, d.Sample, d.Probe-d.Ping-time.Millisecond)
		ascending("T4", detection+second, d.Confirm)
		ascending("T5", Heartbeat+detection+second, d.Stale, d.Lease, d.StopServices)
		ascending("T6", d.StopServices+s.Inquorate/2, d.Reset)
		ascending("T7", Heartbeat+detection+s.Token+PeerSamples*d.Probe, d.Withdraw)
		ascending("T8", Heartbeat+detection+second, Heartbeat+d.Join, d.Withdraw)
		if s.Nodes > 2 {
			ascending("T9", d.Withdraw+CorosyncExit+detection+second, d.LinkRecovery, min(d.StopServices, d.VMKill-Feed))
		}
		ascending("T10", CorosyncExit+detection+Heartbeat, d.Rejoin)
		ascending("T12", 2*Heartbeat+detection+10*second, d.Absence)
		ascending("T11", Heartbeat+s.Token+d.Consensus+s.Stall+Feed, d.StopServices, d.VMKill)
	})
}

func TestSmallTokenRespectsKnetTick(t *testing.T) {
	if d := Derive(Settings{Nodes: 3, Token: 150 * time.Millisecond}); d.Ping < KnetTick || d.Probe < 4*KnetTick {
		t.Errorf("ping interval %v, probe %v; knet pings every %v at most", d.Ping, d.Probe, KnetTick)
	}
}
