package timing

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
)

func manualPage(t *testing.T, name string) string {
	t.Helper()
	page, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

func withToken(nodes int, seconds time.Duration) Settings {
	return Settings{Nodes: nodes, Token: seconds * time.Second, Inquorate: time.Minute, Outage: 3 * time.Minute}
}

func TestManualHasTheDerivedTimeouts(t *testing.T) {
	page := regexp.MustCompile(" +").ReplaceAllString(manualPage(t, "../../../man/cmand.8"), " ")
	for label, field := range map[string]func(Timeouts) time.Duration{
		"from a failed link":               func(t Timeouts) time.Duration { return t.LinkRecovery },
		"must prove its state":             func(t Timeouts) time.Duration { return t.Absence },
		"each <service> is stopped":        func(t Timeouts) time.Duration { return t.StopServices },
		"VMs are killed":                   func(t Timeouts) time.Duration { return t.VMKill },
		"the node resets, if necessary":    func(t Timeouts) time.Duration { return t.Reset },
		"fabric fencing, VMs only":         func(t Timeouts) time.Duration { return t.FabricVMWait },
		"fabric fencing, with a <service>": func(t Timeouts) time.Duration { return t.FabricServices },
		"fence_watchdog, plus W":           func(t Timeouts) time.Duration { return t.Watchdog },
	} {
		cell := func(s Settings) string { return fmt.Sprintf(" %.0f", field(Derive(s)).Seconds()) }
		row := label + cell(withToken(3, 3)) + cell(withToken(3, 10)) + cell(withToken(3, 20))
		if pair := cell(withToken(2, 3)); !strings.Contains(page, row+pair+"\n") && !strings.Contains(page, row+"\n") {
			t.Errorf("cmand(8) lacks %q", row+pair)
		}
	}
}

func TestManualHasTheTimesOfAPulledCord(t *testing.T) {
	page := manualPage(t, "../../../docs/failures.md")
	failover := func(nodes int, services bool) float64 {
		s := withToken(nodes, 3)
		return (s.Token + Derive(s).Consensus + OutageWait(DeriveOutage(s, services).Limit, ResetTime(DeviceTimeout))).Seconds()
	}
	outage := DeriveOutage(withToken(2, 3), false)
	for _, want := range []string{
		fmt.Sprintf("| %.0f s | %.0f s |", failover(2, false), failover(3, false)),
		fmt.Sprintf("| %.0f s | %.0f s |", failover(2, true), failover(3, true)),
		fmt.Sprintf("%.0f s  has destroyed its guests", outage.Stop.Seconds()),
		fmt.Sprintf("%.0f s  its watchdog has reset it", (outage.Limit + ResetTime(DeviceTimeout)).Seconds()),
		fmt.Sprintf("%.0f s  starts the guests", failover(2, false)),
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the manual lacks %q", want)
		}
	}
}
