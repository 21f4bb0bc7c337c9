package conf

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func faultDocument(t *testing.T, rm, inside string) *Document {
	t.Helper()
	return parse(t, `<cluster name="a" config_version="1"><clusternodes><clusternode name="n1" nodeid="1"/></clusternodes><rm `+rm+`>`+inside+`</rm></cluster>`)
}

func TestFaultTimeout(t *testing.T) {
	for _, tt := range []struct {
		rm, inside string
		want       time.Duration
		warning    string
	}{
		{``, `<vm name="v"/>`, 0, ""},
		{`fault_timeout="60"`, `<vm name="v"/>`, time.Minute, ""},
		{`fault_timeout="60"`, `<vm name="v" fault_timeout="0"/>`, 0, ""},
		{`fault_timeout="60"`, `<resource-defaults><vm fault_timeout="120"/></resource-defaults><vm name="v"/>`, 2 * time.Minute, ""},
		{`fault_timeout="60"`, `<resources><vm name="v" fault_timeout="30"/></resources><vm ref="v"/>`, 30 * time.Second, ""},
		{`fault_timeout="60"`, `<vm name="v" fault_timeout="-1"/>`, time.Minute, "fault_timeout -1 is ignored"},
		// A timeout of 2 s instead of two minutes would destroy VMs early.
		{`fault_timeout="2m"`, `<vm name="v"/>`, 0, `fault_timeout "2m" is ignored`},
		{`fault_timeout="60"`, `<vm name="v" fault_timeout="never"/>`, time.Minute, `fault_timeout "never" is ignored`},
		{`fault_fencing="1"`, `<vm name="v" fault_timeout="30"/>`, 30 * time.Second, ""},
		{`fault_fencing="1"`, `<vm name="v"/>`, 0, "fault_fencing has no effect without fault_timeout"},
	} {
		c, faults := faultDocument(t, tt.rm, tt.inside).Config()
		output := fmt.Sprint(faults)
		if got := c.Services[0].VM.FaultTimeout; got != tt.want || !strings.Contains(output, tt.warning) || tt.warning == "" && strings.Contains(output, "fault_") {
			t.Errorf("<rm %s>%s: %v, %s; want %v, %q", tt.rm, tt.inside, got, output, tt.want, tt.warning)
		}
	}
}

func TestDiffOfFaultAttributes(t *testing.T) {
	const vms = `<vm name="v"/><vm name="w" fault_timeout="0"/>`
	got := fmt.Sprint(Diff(faultDocument(t, "", vms), faultDocument(t, `fault_timeout="60" fault_fencing="1" failback_delay="600"`, vms)))
	for _, want := range []string{"rm: fault_timeout", "rm: fault_fencing", "rm: failback_delay", "vm:v: fault_timeout"} {
		if !strings.Contains(got, want) || strings.Contains(got, "vm:w") {
			t.Errorf("Diff = %s; want %q, and nothing about vm:w", got, want)
		}
	}
}
