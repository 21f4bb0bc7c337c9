package lab

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"
)

const twoNode = `<cman two_node="1" expected_votes="1"/>`

// pairConf is a cluster of the first two hosts, whose fence devices leave a victim off.
func pairConf(l *Lab, version, token int, quorum, services string) string {
	var nodes, devices, domains strings.Builder
	for _, h := range l.Hosts[:2] {
		fmt.Fprintf(&nodes, `<clusternode name="%s" nodeid="%d"><fence><method name="1"><device name="%s" action="off"/></method></fence></clusternode>`, h.ClusterName(), h.number, h.Name)
		devices.WriteString(ipmi(h.Name, h.PowerAddress(), ""))
		fmt.Fprintf(&domains, `<failoverdomain name="%s"><failoverdomainnode name="%s"/></failoverdomain>`, h.Name, h.ClusterName())
	}
	return fmt.Sprintf(`<cluster name="pair" config_version="%d">%s<totem token="%d"/><fence_daemon post_join_delay="300"/>
<clusternodes>%s</clusternodes><fencedevices>%s</fencedevices><rm><failoverdomains>%s</failoverdomains>%s</rm></cluster>
`, version, quorum, token, &nodes, &devices, &domains, services)
}

// startPair starts cmand on the first two hosts and waits until both are members.
func startPair(t testing.TB, l *Lab, text string) {
	t.Helper()
	for _, h := range l.Hosts[:2] {
		if err := h.WriteFile(confFile, text, 0o640); err != nil {
			t.Fatal(err)
		}
		if err := h.Start(t.Context(), "cmand"); err != nil {
			t.Fatal(err)
		}
	}
	awaitOnEach(t, `[ $(clustat -x | grep -c 'rgmanager="1"') = 2 ]`, l.Hosts[:2]...)
}

// awaitOnEach waits until a shell command succeeds on each host.
func awaitOnEach(t testing.TB, command string, hosts ...*Host) {
	t.Helper()
	for _, h := range hosts {
		eventually(t, 2*time.Minute, h.Name+"# "+command, func() string {
			if out := try(t, h, "sh", "-c", command+" || { sleep 0.4; clustat; false; }"); out.Exit != 0 {
				return "it fails:\n" + out.Stdout + out.Stderr
			}
			return ""
		})
	}
}

// startArbiter runs corosync-qnetd on the third host with a new CA, which certifies the other two.
func startArbiter(t testing.TB, l *Lab) {
	t.Helper()
	run(t, l.Hosts[2], "sh", "-ec", "rm -rf /etc/corosync/qnetd/nssdb; mkdir -p /run/corosync-qnetd")
	run(t, l.Hosts[0], "cmand", "arbiter-setup", l.Hosts[2].FQDN())
	run(t, l.Hosts[2], "corosync-qnetd", "-s", "req")
}

const deviceVotes = `clustat | grep -q 'Online, Quorum Disk'`

// TestArbiter adds an arbiter to a running two-node cluster, breaks each part, and removes it again.
func TestArbiter(t *testing.T) {
	l := start(t, 3, programs(t)...)
	host1, host2, server := l.Hosts[0], l.Hosts[1], l.Hosts[2]
	const services = `<service name="a" domain="host1"><script name="a" file="/root/a"/></service>
<service name="b" domain="host2"><script name="b" file="/root/b"/></service>`
	for _, h := range l.Hosts[:2] {
		shell(t, h, `printf '#!/bin/sh\necho $1 >>$0.log\n' | tee /root/a >/root/b; chmod +x /root/a /root/b`)
	}
	token := 5000
	update := func(h *Host, version int, quorum string) Output {
		if err := h.WriteFile("/root/new.conf", pairConf(l, version, token, quorum, services), 0o600); err != nil {
			t.Fatal(err)
		}
		return try(t, h, "ccs_tool", "update", "/root/new.conf")
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	refused := func(out Output, why string) {
		t.Helper()
		if out.Exit == 0 || !strings.Contains(out.Stdout+out.Stderr, why) {
			t.Fatalf("want a refusal with %q: %+v", why, out)
		}
	}
	started := func(service string, h *Host) {
		t.Helper()
		awaitOnEach(t, fmt.Sprintf("clustat -s %s | grep -q '%s.*started'", service, h.Name), h)
	}
	startPair(t, l, pairConf(l, 1, token, twoNode, services))
	started("a", host1)
	started("b", host2)
	must(host1.Remove("/root/a.log"))

	element := fmt.Sprintf(`<arbiter host="%s"/>`, server.FQDN())
	refused(update(host1, 2, element), "cmand arbiter-setup")
	startArbiter(t, l)
	must(update(host1, 2, element).Err())
	awaitOnEach(t, deviceVotes, host1, host2)
	awaitOnEach(t, `corosync-qdevice-tool -sv | grep -q 'TLS active:.*Yes (client certificate sent)'`, host1, host2)

	t.Log("the arbiter and corosync-qdevice fail")
	run(t, server, "pkill", "-9", "-x", "corosync-qnetd")
	awaitOnEach(t, `clustat | grep -q 'Offline, Quorum Disk'`, host1, host2)
	run(t, host2, "pkill", "-9", "-x", "corosync-qdevic")
	run(t, server, "corosync-qnetd", "-s", "req")
	awaitOnEach(t, deviceVotes, host1, host2)

	t.Log("the arbiter is reinstalled")
	run(t, server, "pkill", "-9", "-x", "corosync-qnetd")
	awaitOnEach(t, `clustat | grep -q 'Offline, Quorum Disk'`, host1, host2)
	startArbiter(t, l)
	awaitOnEach(t, deviceVotes, host1, host2)

	t.Log("the nodes lose contact")
	must(host2.Cut(t.Context(), Cluster))
	started("b", host1)
	if host2.On() {
		t.Fatal("host2 was not fenced")
	}
	awaitOnEach(t, `clustat --history | grep -q 'arbiter votes for host1'`, host1)
	refused(update(host1, 3, twoNode), "only while all nodes are members")
	must(update(host1, 3, element).Err())

	t.Log("cmand restarts on the survivor")
	before := run(t, host1, "pgrep", "-ox", "corosync-qdevic")
	host1.Signal(syscall.SIGKILL, Named("cmand"))
	must(host1.Start(t.Context(), "cmand"))
	awaitOnEach(t, deviceVotes+" && clustat -Q", host1)
	started("a", host1)
	awaitOnEach(t, "echo absolutely | fence_ack_manual "+host2.ClusterName()+" 2>&1 | grep -q 'is not waiting to be fenced'", host1)
	if after := run(t, host1, "pgrep", "-ox", "corosync-qdevic"); after != before {
		t.Errorf("corosync-qdevice was restarted with cmand: process %s, then %s", before, after)
	}
	if calls, _ := host1.ReadFile("/root/a.log"); strings.Contains(calls, "stop") {
		t.Errorf("the survivor's own service was stopped: %q", calls)
	}

	t.Log("the loser starts alone")
	must(host1.PowerOff())
	must(host2.Mend(t.Context(), Cluster))
	must(host2.PowerOn(t.Context()))
	must(host2.Ensure(t.Context(), "cmand"))
	awaitOnEach(t, `! pgrep -x corosync-qdevic && corosync-quorumtool | grep -q 'Quorate: *No' && clustat 2>&1 | grep -q 'may have run the cluster more recently' && ! clustat -Q`, host2)
	run(t, host2, "cman_tool", "expected", "-e", "1")
	awaitOnEach(t, "clustat -Q", host2)

	t.Log("the last node loses the arbiter")
	run(t, server, "pkill", "-9", "-x", "corosync-qnetd")
	awaitOnEach(t, "! clustat -Q", host2)
	run(t, host2, "cman_tool", "expected", "-e", "1")
	awaitOnEach(t, "clustat -Q", host2)
	token = 6000 // reloads corosync, which must keep the expected votes
	must(update(host2, 4, element).Err())
	awaitOnEach(t, `corosync-cmapctl -g totem.token | grep -q 6000 && corosync-quorumtool | grep -q 'Quorum: *1 '`, host2)

	t.Log("the arbiter is removed")
	must(host1.PowerOn(t.Context()))
	must(host1.Ensure(t.Context(), "cmand"))
	started("a", host1)
	run(t, server, "corosync-qnetd", "-s", "req")
	awaitOnEach(t, `corosync-quorumtool | grep -q 'Total votes: *3'`, host1, host2)
	must(update(host1, 5, twoNode).Err())
	awaitOnEach(t, `! pgrep -x corosync-qdevic && corosync-quorumtool | grep -q 'Quorum: *1 '`, host1, host2)
}
