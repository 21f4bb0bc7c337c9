package lab

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/testing/prereq"
)

// monitoredPair is a default pair with cmannotifyd and the exporter on both hosts.
type monitoredPair struct{ *witnessPair }

func newMonitoredPair(t *testing.T) monitoredPair {
	p := monitoredPair{witnessPairIn(t, rack(t, 2, append(programs(t), "../../../bin/cmannotifyd", "../../../bin/luci")...), "web")}
	script, err := os.ReadFile("../../../contrib/alert/mail")
	must(t, err)
	for _, h := range p.Hosts {
		allSucceed(t, h.WriteFile("/etc/cluster/alert.d/mail", string(script), 0o755), h.WriteFile("/root/mail", "", 0o644),
			h.WriteFile("/usr/local/sbin/mail", "#!/bin/sh\ngrep ^Alarm >>/root/mail\n", 0o755))
		detach(t, h, "cmannotifyd")
	}
	p.form(t)
	run(t, p.host1, "clusvcadm", "-e", "vm:web")
	awaitScript(t, p.host1, "clustat --check")
	return p
}

func detach(t *testing.T, h *Host, command string) {
	shell(t, h, "PATH=/usr/local/sbin:$PATH setsid "+command+" </dev/null >>/var/log/monitoring.log 2>&1 &")
}

// awaitExactly waits until a script prints a text and nothing else.
func awaitExactly(t *testing.T, h *Host, script, want string) {
	t.Helper()
	eventually(t, 5*time.Minute, h.Name+"# "+script, func() string {
		if got := try(t, h, "sh", "-c", script); got.Stdout != want {
			time.Sleep(3 * time.Second)
			return fmt.Sprintf("%+v; want %q", got, want)
		}
		return ""
	})
}

// TestAlarms follows two faults through Prometheus, which scrapes both hosts, and through mail.
func TestAlarms(t *testing.T) {
	prereq.Long(t)
	prereq.Programs(t, "prometheus")
	p := newMonitoredPair(t)
	rules, err := os.ReadFile("../../../contrib/prometheus/fangnetz.rules.yml")
	allSucceed(t, err, p.host1.WriteFile("/root/rules.yml", string(rules), 0o644), p.host1.WriteFile("/root/prometheus.yml", fmt.Sprintf(`
global: {scrape_interval: 10s, evaluation_interval: 5s}
rule_files: [rules.yml]
scrape_configs: [{job_name: cluster, static_configs: [{targets: ["%s:9664", "%s:9664"]}]}]`, p.host1.ClusterName(), p.host2.ClusterName()), 0o644))
	for _, h := range p.Hosts {
		detach(t, h, "env LUCI_METRICS=:9664 luci")
	}
	detach(t, p.host1, "prometheus --config.file /root/prometheus.yml --storage.tsdb.path /root/tsdb")
	query := func(expr string) string {
		return "promtool query instant http://127.0.0.1:9090 '" + expr + "' | sed 's/ @.*//'"
	}
	awaitExactly(t, p.host1, query("sum(up)"), "{} => 2\n")
	alerts, want := query("count by (code, alertstate) (ALERTS)"), []string{}
	awaitMails := func(t *testing.T, senders int, line string) {
		want = append(want, slices.Repeat([]string{line}, senders)...)
		eventually(t, 5*time.Minute, "the mails of both hosts", func() string {
			first, _ := p.host1.ReadFile("/root/mail")
			second, _ := p.host2.ReadFile("/root/mail")
			if got := slices.Sorted(strings.Lines(first + second)); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
				return fmt.Sprintf("%q; want %q", got, want)
			}
			return ""
		})
	}
	password := "echo %s >/root/secret && ccs -i --change bmc2 --password-file /root/secret"
	for _, c := range []struct {
		code, fault, repair string
		senders             int // each node judges its own access to the witness
	}{
		{"fence_device", fmt.Sprintf(password, "wrong"), fmt.Sprintf(password, PowerPassword), 1},
		{"quorum_device_fault", "rm " + p.witness, "ccs --setwitness " + SharedDir, 2},
	} {
		p.step(t, c.code, func(t *testing.T) {
			shell(t, p.host1, c.fault)
			awaitExactly(t, p.host1, alerts, fmt.Sprintf("{alertstate=\"firing\", code=%q} => 1\n", c.code))
			awaitMails(t, c.senders, "Alarm "+c.code+" (warning): raised\n")
			wantFailure(t, p.host2, "clustat --check", "WARNING")
			shell(t, p.host1, c.repair)
			awaitExactly(t, p.host1, alerts, "\n")
			awaitMails(t, c.senders, "Alarm "+c.code+" (warning): resolved\n")
		})
	}
}

// TestPlannedWorkIsQuiet ends with a failover, which shows that mail would have arrived.
func TestPlannedWorkIsQuiet(t *testing.T) {
	prereq.Long(t)
	p := newMonitoredPair(t)
	for _, h := range p.Hosts {
		must(t, h.WriteFile("/usr/local/sbin/reboot", fmt.Sprintf(rebootScript, "sed -i s/restart/stop/ /root/systemctl; "+fmt.Sprintf(stopDaemon, "cmand")), 0o755))
	}
	must(t, p.host2.WriteFile("/etc/cluster/upgrade.d/apt", "#!/bin/sh\n", 0o644))
	wantOutput(t, p.host1, "clusvcadm --reboot all --dry-run", "apt is not executable")
	shell(t, p.host1, "clusvcadm --hold web -- clustat --check && clusvcadm --migrate web && clustat --check && clusvcadm --reboot all --no-wait")
	for _, h := range []*Host{p.host2, p.host1} {
		awaitScript(t, h, "ls "+haltedFile)
		allSucceed(t, h.PowerOff(), h.PowerOn(t.Context()))
		detach(t, h, "cmannotifyd")
		p.bringUp(t, h)
	}
	awaitOutput(t, p.host2, `"step": "done"`, 2, "clustat", "--json")
	for _, h := range p.Hosts {
		awaitExactly(t, h, "cat /root/mail", "")
	}
	must(t, p.host2.PowerOff())
	p.guests[0].awaitWrite(t, witnessDeadline, time.Now(), p.host1)
	p.bringUp(t, p.host2)
	awaitExactly(t, p.host1, "sed 's/ (.*)//' /root/mail", "Alarm hard_stop: occurred\n")
}

// TestLinksAndGuestChecks has the faults that cmand itself must follow.
func TestLinksAndGuestChecks(t *testing.T) {
	prereq.Long(t)
	p := newWitnessPair(t, "web")
	p.form(t, `nodeid="1">`, `nodeid="1"><altname name="`+p.host1.FQDN()+`"/>`, `nodeid="2">`, `nodeid="2"><altname name="`+p.host2.FQDN()+`"/>`)
	route := "ip route %s blackhole $(getent ahostsv4 " + p.host2.FQDN() + " | sed 's/ .*//;q')"
	for _, c := range []struct{ fault, text, repair string }{
		{"ccs --change vm:web ready_program='test -e /root/up' ready_timeout=3 && clusvcadm --start web && sleep 4 && clusvcadm --migrate web && clusvcadm --migrate web",
			"vm:web has not become ready", "touch /root/up"},
		{"ccs --change vm:web ready_program= ready=agent", "no agent channel", "ccs --change vm:web ready="},
		{fmt.Sprintf(route, "add"), "cluster link 1 to host2", fmt.Sprintf(route, "del")},
	} {
		shell(t, p.host1, c.fault)
		awaitScript(t, p.host1, "sleep 1; clustat --check | grep 'WARNING.*"+c.text+"'")
		shell(t, p.host1, c.repair)
		awaitScript(t, p.host1, "sleep 1; clustat --check")
	}
	if boots := p.guests[0].checkHistory(t); boots != 1 {
		t.Errorf("the guest has booted %d times", boots)
	}
}
