package lab

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// slowBMC is fence_ipmilan with a status that takes as long as that of a slow Redfish service.
const slowBMC = `#!/bin/sh
input=$(cat)
case "$input" in *action=status*) sleep 8 ;; esac
echo "$input" | fence_ipmilan "$@"
`

// TestFenceMethodOrder gives host3 a second method whose outlet does not end it, and pulls its cluster cable.
func TestFenceMethodOrder(t *testing.T) {
	prereq.Long(t)
	for outlet, agent := range map[string]string{"off": "fence_ipmilan", "known to be off": "fence_ipmilan", "on": "/root/fence_slow"} {
		t.Run("the outlet is "+outlet, func(t *testing.T) {
			outlet, known := strings.CutPrefix(outlet, "known to be ")
			p := witnessPairIn(t, rack(t, 3, programs(t)...), "vm1")
			victim, status := p.Hosts[2], SharedDir+"/outlet"
			for _, h := range p.Hosts {
				must(t, h.WriteFile("/root/fence_slow", slowBMC, 0o755))
			}
			shell(t, victim, fmt.Sprintf("printf on >%s", status))
			p.form(t, `<device name="bmc3"/>`, `<device name="bmc3"/></method><method name="pdu"><device name="outlet"/>`,
				`name="bmc3" agent="fence_ipmilan"`, fmt.Sprintf(`name="outlet" agent="fence_dummy" status_file=%q/><fencedevice name="bmc3" agent=%q`, status, agent),
				`outage_timeout="180"`, `outage_timeout="30"`)
			p.place(t, p.host1, p.guests...)
			p.place(t, victim, p.guests...)
			run(t, p.host1, "fence_check")
			shell(t, victim, fmt.Sprintf("printf %s >%s", outlet, status))
			if known {
				wantOutput(t, p.host1, "fence_check; clustat --check; true", "reports that the running node is off")
			}
			cut := time.Now()
			must(t, victim.Cut(t.Context(), Cluster))
			eventually(t, witnessDeadline, "the guest restarts", func() string {
				time.Sleep(time.Second)
				return map[bool]string{false: "it has not"}[t.Failed() || p.guests[0].checkHistory(t) == 2]
			})
			if measured(t, "cut to restart", cut, time.Now()); known && time.Since(cut) < 30*time.Second {
				t.Error("the outlet's status has ended outage_timeout")
			}
			if n := len(victim.Processes(QEMU("vm1"))); n != 0 {
				t.Error("the guest runs twice")
			}
			wantOutput(t, p.host1, "clustat --history", `method "power", device "bmc3"`)
		})
	}
}
