package lab

import (
	"regexp"
	"testing"

	"fangnetz/internal/testing/prereq"
)

// TestOlderConfigFile has configuration management put an older cluster.conf back, and types the commands of the alarms.
func TestOlderConfigFile(t *testing.T) {
	prereq.Long(t)
	p := witnessPairIn(t, rack(t, 2, programs(t)...), "vm1")
	p.form(t)
	p.place(t, p.host1, p.guests...)
	onBoth := func(script string) {
		for _, h := range p.Hosts {
			shell(t, h, script)
		}
	}
	remedy := func(alarm string) {
		awaitMatch(t, p.host1, alarm, "clustat", "--check")
		doctor := try(t, p.host1, "cmand", "doctor").Stdout
		for _, command := range regexp.MustCompile(`ssh \S+ cp .*`).FindAllString(doctor, -1) {
			t.Log(command, try(t, p.host1, "sh", "-c", "clustat --check || "+command))
		}
		awaitScript(t, p.host1, "clustat --check && grep fault_timeout=.61 "+confFile)
	}
	onBoth("cp " + confFile + " /root/older")
	shell(t, p.host1, "ccs --change rm fault_timeout=61")
	onBoth("cp /root/older " + confFile)
	remedy(`cluster.conf on host1\S* has version \d+, but version \d+ is active.*cluster.conf on host2`)

	onBoth("cp /root/older " + confFile + "; sync")
	allSucceed(t, p.host1.PowerOff(), p.host2.PowerOff())
	p.bringUp(t, p.Hosts...)
	p.awaitWhole(t)
	shell(t, p.host1, "ccs_config_dump | grep fault_timeout=.61")
	remedy(`cluster.conf on host1\S* has version \d+, but version \d+ is active.*cluster.conf on host2`)
}
