package main

import (
	"context"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/admin/confcheck"
	"fangnetz/internal/host/fence"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

// fine is a configuration that there is nothing to say about on node1.
const fine = `<?xml version="1.0"?>
<cluster name="alpha" config_version="7">
  <cman two_node="1" expected_votes="1" keyfile="/etc/cluster/key"/><totem token="3000"/>
  <clusternodes>
    <clusternode name="node1" nodeid="1"><fence><method name="1"><device name="bmc" port="1" delay="15"/></method></fence></clusternode>
    <clusternode name="node2" nodeid="2"><fence><method name="1"><device name="bmc" port="2"/></method></fence></clusternode>
  </clusternodes>
  <fencedevices>
    <fencedevice name="bmc" agent="fence_here" ipaddr="10.0.0.9" passwd="secret1"/>
  </fencedevices>
  <rm>
    <vm name="web" path="/a"/>
    <vm name="db"/>
  </rm>
</cluster>
`

// node1 is a host that check finds itself on.
func node1(t *testing.T) *confcheck.Host {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "fence_here"), []byte("#!/bin/sh\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("/etc/libvirt/qemu/byhand.xml", filepath.Join(dir, "byhand.xml")); err != nil {
		t.Fatal(err)
	}
	names := map[string][]string{"node1": {"10.0.0.1"}, "node2": {"10.0.0.2"}, "loop": {"127.0.1.1"}, "elsewhere": {"192.0.2.7"}, "twin": {"10.0.0.1"}}
	return &confcheck.Host{
		Name: func() (string, error) { return "node1.example.com", nil },
		Addresses: func() ([]net.Addr, error) {
			return []net.Addr{&net.IPNet{IP: net.ParseIP("127.0.0.1")}, &net.IPNet{IP: net.ParseIP("10.0.0.1")}}, nil
		},
		Resolve: func(ctx context.Context, name string) ([]string, error) {
			if name == "slow" {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			if found, ok := names[name]; ok {
				return found, nil
			}
			return nil, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
		},
		Group: func(name string) (*user.Group, error) {
			if name != "admins" {
				return nil, user.UnknownGroupError(name)
			}
			return &user.Group{Name: name}, nil
		},
		Fence: &fence.Fencer{Path: "/nowhere:" + dir}, Autostart: dir,
	}
}

// checked runs check on a text beside the configuration in force, if there is
// one.
func checked(t *testing.T, text string, cmand *fakeCmand, args ...string) result {
	t.Helper()
	return checkedOn(t, node1(t), text, cmand, args...)
}

func checkedOn(t *testing.T, h *confcheck.Host, text string, cmand *fakeCmand, args ...string) result {
	t.Helper()
	t.Chdir(t.TempDir())
	if err := os.WriteFile("c", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if cmand != nil {
		wiretest.Serve(t, cmand, true)
	} else {
		refuseConnections(t)
	}
	return play(&command{compat: compatOf(cluster.Release318), host: h, stdin: strings.NewReader(text)}, args...)
}

func play1(t *testing.T, text string) result { return checked(t, text, nil, "check", "-v", "c") }

func TestCheckLooksAtModes(t *testing.T) {
	t.Chdir(t.TempDir())
	refuseConnections(t)
	h := node1(t)
	h.Home = t.TempDir()
	text := fine // with a password in it
	key := filepath.Join(h.Home, ".ssh", "id_rsa")
	if err := os.Mkdir(filepath.Dir(key), 0o700); err != nil {
		t.Fatal(err)
	}
	for file, text := range map[string]string{"c": text, key: "key"} {
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(file, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	exposed := "c: warning: c has mode 0644: every user can read the passwords in it; expected 0640\n"
	readable := "warning: " + key + " has mode 0644: anyone who can read it can log in to the other nodes; expected 0600\n"
	c := &command{compat: compatOf(cluster.Release318), host: h, stdin: strings.NewReader(text)}
	want := result{stdout: exposed + "c: " + readable + "c: is valid\n"}
	if got := play(c, "check", "c"); got != want {
		t.Errorf("check c = %+v; want %+v", got, want)
	}
	want = result{stdout: "-: " + readable + "-: is valid\n"}
	if got := play(c, "check", "-"); got != want {
		t.Errorf("check - = %+v; want %+v", got, want)
	}
}

func TestCheck(t *testing.T) {
	for _, c := range []struct{ fact, from, to, want string }{
		{"nothing to say", "", "", ""},
		{"not well-formed", "</rm>", "", "c:11:3: error: <rm> is not closed: expected </rm> before </cluster> on line 15"},
		{"a device of nobody", `<device name="bmc" port="2"/>`, `<device name="bcm"/>`, `c:6:74: error: device "bcm" of clusternode "node2" matches no fencedevice: expected "bmc"`},
		{"no node can start", ` nodeid="2"`, ``, `c:6:5: error: clusternode "node2" has no nodeid: no node can start; expected 1 to 65535`},
		{"an odd thing", `<rm>`, `<rm colour="red">`, `c:11:7: warning: unknown attribute colour in <rm> is ignored`},
		{"two nodes without two_node", `two_node="1" expected_votes="1" `, ``, `c:4:3: advice: the cluster has two nodes and two_node is not set: if one node fails, the other loses quorum`},
		{"no agent", `fence_here`, `fence_gone`, `c:9:29: warning: agent "fence_gone" of fencedevice "bmc" is not installed, so this host cannot fence with it`},
		{"an agent by its path", `fence_here`, `/none/fence_here`,
			`c:9:29: warning: agent "/none/fence_here" of fencedevice "bmc" is not installed, so this host cannot fence with it`},
		{"a person", `fence_here`, `fence_manual`, `c:5:5: advice: clusternode "node1" has only fence_manual: if it fails, its services stay down until an administrator runs fence_ack_manual` + "\n" +
			`c:6:5: advice: clusternode "node2" has only fence_manual: if it fails, its services stay down until an administrator runs fence_ack_manual`},
		{"a name without an address", `"node2"`, `"node3"`, `c:6:18: warning: "node3" does not resolve on this host; add it to /etc/hosts on every node`},
		{"a name server that does not answer", `"node2"`, `"slow"`, `c:6:18: warning: "slow" could not be resolved within 2s; add it to /etc/hosts on every node`},
		{"an address of two", `"node2"`, `"twin"`, `c:6:18: warning: "node1" and "twin" both resolve to 10.0.0.1: each needs its own address`},
		{"a node's address", `<vm name="db"/>`, `<service name="s"><ip address="10.0.0.1/24"/></service>`,
			`c:13:27: warning: 10.0.0.1 is the address of node "node1": a service needs its own address`},
		{"a name of the loopback", `"node2"`, `"loop"`, `c:6:18: warning: "loop" resolves to the loopback address 127.0.1.1: expected its address on the cluster network`},
		{"this host's second name is another's", `nodeid="1">`, `nodeid="1"><altname name="elsewhere"/>`,
			`c:4:3: error: clusternode "node2" has 0 altnames and "node1" has 1: no node can start; all nodes need the same number` + "\n" +
				`c:5:51: warning: "elsewhere" is this host, but no local interface has its address 192.0.2.7; check /etc/hosts`},
		{"another host's address is its own matter", `"node2"`, `"elsewhere"`, ""},
		{"no key file", ` keyfile="/etc/cluster/key"`, ``,
			`c:2:10: advice: the corosync key is derived from the cluster name: anyone on the cluster network who knows the name can join and control the cluster; cmand replaces it with a random key when all nodes are members`},
		{"a group of this host", `two_node="1"`, `two_node="1" admin_group="admins"`, ""},
		{"a group that this host does not have", `two_node="1"`, `two_node="1" admin_group="admin"`,
			`c:3:22: warning: group "admin" does not exist on this host: only root can administer the cluster here`},
		{"a machine that libvirt starts", `<vm name="db"/>`, `<vm name="byhand"/>`,
			`c:13:9: warning: libvirt autostarts vm:byhand when this host boots, so it could run on two nodes; run virsh autostart --disable byhand`},
	} {
		t.Run(c.fact, func(t *testing.T) {
			want := result{stdout: "c: is valid\n"}
			if c.want != "" {
				want.stdout = c.want + "\n" + want.stdout
			}
			if strings.Contains(c.want, ": error: ") {
				want = result{stdout: c.want + "\nc: has errors and cannot be applied\n", exit: 1}
			}
			if got := play1(t, strings.Replace(fine, c.from, c.to, 1)); got != want {
				t.Errorf("check = %+v; want %+v", got, want)
			}
		})
	}
}

// strip is an agent that knows its attributes, and scsi one that nodes register
// with.
const (
	strip = `<a><parameters><parameter name="action"><content default="reboot"/></parameter><parameter name="ip" obsoletes="ipaddr"/>` +
		`<parameter name="ipaddr" deprecated="1"/><parameter name="plug" obsoletes="port"/><parameter name="port" deprecated="1"/>` +
		`<parameter name="password" obsoletes="passwd"/><parameter name="passwd" deprecated="1"/><parameter name="delay"/></parameters>` +
		`<actions><action name="on"/><action name="off"/><action name="reboot"/><action name="status"/></actions></a>`
	scsi = `<a><parameters><parameter name="action"><content default="off"/></parameter><parameter name="delay"/></parameters>` +
		`<actions><action name="on" on_target="1" automatic="1"/><action name="off"/></actions></a>`
)

// The agents say which attributes they know; the words of RHEL 5 are only worth
// an advice, for they are translated.
func TestCheckAsksAgents(t *testing.T) {
	const known = `c:9:18: advice: fencedevice "bmc": old parameter names are translated for fence_strip: ipaddr to ip, passwd to password, port to plug`
	for _, c := range []struct{ fact, from, to, plain, verbose string }{
		{"old names", "", "", "", known + "\n"},
		{"an old option", `port="1"`, `port="1" option="off"`, "", known + ", option to action\n"},
		{"an unknown name", `port="1"`, `port="1" colour="red"`,
			`c:9:18: warning: fencedevice "bmc": fence_strip ignores unknown attribute colour` + "\n", known + "\n" +
				`c:9:18: warning: fencedevice "bmc": fence_strip ignores unknown attribute colour` + "\n"},
		{"one plug for two", `port="1"`, `port="2"`,
			`c:6:18: warning: clusternodes "node1" and "node2" are fenced through the same plug "2" (see device "bmc"); each node needs its own` + "\n",
			`c:6:18: warning: clusternodes "node1" and "node2" are fenced through the same plug "2" (see device "bmc"); each node needs its own` + "\n" + known + "\n"},
		{"no fencing", `port="1"`, `port="1" action="status"`,
			`c:5:18: warning: method "1" of clusternode "node1": device "bmc" will fail: action "status" does not fence the node; use off or reboot` + "\n",
			`c:5:18: warning: method "1" of clusternode "node1": device "bmc" will fail: action "status" does not fence the node; use off or reboot` + "\n" + known + "\n"},
	} {
		for _, args := range [][]string{{"check", "c"}, {"check", "-v", "c"}, {"check", "--verbose", "c"}} {
			want := result{stdout: c.plain + "c: is valid\n"}
			if len(args) == 3 {
				want.stdout = c.verbose + "c: is valid\n"
			}
			here := node1(t)
			agent(t, here, "fence_strip", strip)
			text := strings.Replace(strings.Replace(fine, "fence_here", "fence_strip", 1), c.from, c.to, 1)
			if got := checkedOn(t, here, text, nil, args...); got != want {
				t.Errorf("%s: %q = %+v; want %+v", c.fact, args, got, want)
			}
		}
	}

	here := node1(t)
	agent(t, here, "fence_here", scsi)
	text := strings.NewReplacer(` ipaddr="10.0.0.9" passwd="secret1"`, "", ` port="1"`, "", ` port="2"`, "").Replace(fine)
	want := result{exit: 1, stdout: "" +
		`c:5:18: error: clusternode "node1" has no <unfence> with device "bmc", so it never registers and fencing has no effect; add one with action="on"` + "\n" +
		`c:6:18: error: clusternode "node2" has no <unfence> with device "bmc", so it never registers and fencing has no effect; add one with action="on"` + "\n" +
		"c: has errors and cannot be applied\n"}
	if got := checkedOn(t, here, text, nil, "check", "c"); got != want {
		t.Errorf("without unfence: %+v; want %+v", got, want)
	}
}

// A file that is checked does not get its programs run, but for the agents of
// the host's own folders.
func TestCheckRunsNoForeignProgram(t *testing.T) {
	dir := t.TempDir()
	path, ran := filepath.Join(dir, "fence_foreign"), filepath.Join(dir, "ran")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n# metadata\necho >"+ran+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	if got := play1(t, strings.Replace(fine, "fence_here", path, 1)); got != (result{stdout: "c: is valid\n"}) {
		t.Errorf("check = %+v", got)
	}
	if _, err := os.Stat(ran); err == nil {
		t.Error("the agent was run")
	}
}

// agent installs an agent with these metadata on a host.
func agent(t *testing.T, h *confcheck.Host, name, metadata string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(h.Autostart, name), []byte("#!/bin/sh\n# metadata\necho '"+metadata+"'\n"), 0o755); err != nil {
		t.Fatal(err)
	}
}

func TestCheckReadsGivenFile(t *testing.T) {
	good := result{stdout: "c: is valid\n"}
	if got := checked(t, fine, nil, "check", "-cc"); got != good {
		t.Errorf("check -cc = %+v; want %+v", got, good)
	}
	if got := checked(t, fine, nil, "check", "-"); got.stdout != "-: is valid\n" {
		t.Errorf("check - = %+v", got)
	}
	if got := checked(t, fine, nil, "check", "none"); got != (result{"", "ccs_tool: cannot read none: No such file or directory\n", 1}) {
		t.Errorf("check none = %+v", got)
	}
	if got := checked(t, fine, nil, "check", "-x"); got.exit != 1 || got.stdout != "" || !strings.Contains(got.stderr, "Usage: ccs_tool check") {
		t.Errorf("check -x = %+v; want a failure", got)
	}
}

// beside is what runs while a file is checked.
var beside = []cluster.Service{
	{Name: "vm:web", State: cluster.Started, Owner: 1}, {Name: "vm:db", State: cluster.Started, Owner: 2}, {Name: "vm:off", State: cluster.Stopped},
}

// Advice on the file is printed only when it is asked for.
func TestCheckKeepsAdviceBack(t *testing.T) {
	text := strings.Replace(fine, `two_node="1" expected_votes="1" `, "", 1)
	if got := checked(t, text, nil, "check", "c"); got != (result{stdout: "c: is valid\n"}) {
		t.Errorf("check = %+v; want no advice", got)
	}
}

// What an update would do to services is said beforehand, and so is why there
// would be none.
func TestCheckBesideARunningCluster(t *testing.T) {
	next := strings.Replace(fine, `version="7"`, `version="8"`, 1)
	for _, c := range []struct {
		fact, text string
		want       result
	}{
		{"the same file", fine, result{stdout: "c: is valid\n"}},
		{"another name", strings.Replace(next, "alpha", "beta", 1),
			result{"c:2:10: error: the running cluster is named \"alpha\", and an update cannot change the name\nc: has errors and cannot be applied\n", "", 1}},
		{"the version was not raised", strings.Replace(fine, "<rm>", "<rm >", 1),
			result{"c:2:23: error: config_version 7 must be greater than the active version, 7\nc: has errors and cannot be applied\n", "", 1}},
		{"a new name without an address", strings.NewReplacer(`two_node="1" expected_votes="1"`, "", "</clusternodes>", `<clusternode name="node4" nodeid="4"><fence><method name="1"><device name="bmc" port="4"/></method></fence></clusternode></clusternodes>`).Replace(next),
			result{"c:7:16: error: \"node4\" does not resolve on this host; add it to /etc/hosts on every node\nc: has errors and cannot be applied\n", "", 1}},
		{"another transport", strings.Replace(next, `<totem `, `<totem secauth="off" `, 1),
			result{"c:3:76: error: <totem secauth>: using off instead of on takes effect only when all nodes have been stopped: stop the cluster, copy the file to every node, then start the cluster\nc: has errors and cannot be applied\n", "", 1}},
		{"a node's votes are no matter of services", strings.Replace(next, "<rm>", `<rm max_starts="1">`, 1), result{stdout: "c: is valid\n"}},
		{"machines", strings.NewReplacer(`<vm name="db"/>`, `<vm name="new"/>`, `path="/a"`, `path="/b" recovery="relocate"`).Replace(next), result{stdout: "" +
			"c: warning: vm:db removed (left running on node2, unmanaged and without failover)\n" +
			"c:12:9: advice: vm:web: recovery restart -> relocate (applies immediately; keeps running on node1)\n" +
			"c:12:9: advice: vm:web: path /a -> /b (applies at the next start; keeps running on node1)\n" +
			"c:13:9: advice: vm:new added (will be started, or left running if it already runs)\n" +
			"c: is valid\n"}},
	} {
		t.Run(c.fact, func(t *testing.T) {
			if got := checked(t, c.text, &fakeCmand{running: fine, services: beside}, "check", "c"); got != c.want {
				t.Errorf("check = %+v; want %+v", got, c.want)
			}
		})
	}
}

func TestDiffCommand(t *testing.T) {
	next := strings.Replace(fine, `version="7"`, `version="8"`, 1)
	frozen := []cluster.Service{{Name: "vm:db", State: cluster.Started, Owner: 2, Flags: cluster.Frozen}}
	for _, c := range []struct {
		fact, text string
		services   []cluster.Service
		want       result
	}{
		{"nothing but the version and a comment", strings.Replace(next, "<rm>", "<!-- a -->\n<rm>", 1), beside, result{}},
		{"nodes, devices and machines", strings.NewReplacer("secret1", "secret2", "</clusternodes>", `<clusternode name="node4" nodeid="4"/></clusternodes>`,
			`two_node="1" expected_votes="1"`, ``, `<vm name="db"/>`, `<vm name="db" migrate="pause" autostart="0"/><vm name="x" autostart="0"/>`).Replace(next), beside,
			result{"cman: two_node 1 -> 0\ncman: expected_votes 1 -> (none)\nnode node4 added\nfencedevice bmc: passwd changed\n" +
				"vm:db: autostart 1 -> 0 (applies immediately; keeps running on node2)\nvm:db: migrate live -> pause (applies at the next migration; keeps running on node2)\n" +
				"vm:x added (not started because autostart is 0; left running if it already runs)\n", "", 1}},
		{"a machine that runs is removed", strings.Replace(next, `<vm name="db"/>`, "", 1), beside, result{"vm:db removed (left running on node2, unmanaged and without failover)\n", "", 1}},
		{"a frozen one is", strings.Replace(next, `<vm name="db"/>`, "", 1), frozen,
			result{"vm:db removed (left running on node2, unmanaged and without failover)\n", "", 1}},
		{"one that is off is", strings.Replace(next, `<vm name="db"/>`, "", 1), nil, result{"vm:db removed (not running)\n", "", 1}},
		{"the version was not raised", strings.Replace(fine, `<vm name="db"/>`, "", 1), nil,
			result{"vm:db removed (not running)\n", "ccs_tool: c has config_version 7 and the active version is 7; increase it before updating\n", 1}},
		{"a file that is none", "<cluster", nil, result{"", "c:1:1: error: tag <cluster has no >: expected > before the end of the file\n", 2}},
	} {
		t.Run(c.fact, func(t *testing.T) {
			if got := checked(t, c.text, &fakeCmand{running: fine, services: c.services}, "diff", "c"); got != c.want {
				t.Errorf("diff = %+v; want %+v", got, c.want)
			}
		})
	}
	want := result{"", "Unable to connect to the CCS daemon: Connection refused\n", 2}
	if got := checked(t, fine, nil, "diff", "c"); got != want {
		t.Errorf("without cmand: %+v; want %+v", got, want)
	}
}

func TestHistory(t *testing.T) {
	t.Setenv("TZ", "UTC")
	got := checked(t, fine, &fakeCmand{}, "history")
	lines := strings.Split(got.stdout, "\n")
	if got.exit != 0 || got.stderr != "" || len(lines) != 7 {
		t.Fatalf("history = %+v", got)
	}
	for i, want := range []string{"Version  Active since          Node              Bytes Nodes Services", "  -                  2345     2        9",
		"  node1              2376     2       10", "           vm:new added", "           vm:web: path /a -> /b", "           and 3 more"} {
		if !strings.HasSuffix(lines[i], want) {
			t.Errorf("line %d is %q; want %q at its end", i, lines[i], want)
		}
	}
	if got := checked(t, fine, nil, "history"); got != (result{"", "Unable to connect to the CCS daemon: Connection refused\n", 1}) {
		t.Errorf("without cmand: %+v", got)
	}
}

// The old content is pushed, to the byte, under the number after the one in
// force.
func TestRollback(t *testing.T) {
	old := strings.Replace(strings.Replace(fine, `version="7"`, `version='5'`, 1), `<vm name="db"/>`, "<!-- \u00e9 -->", 1)
	serve := func() *fakeCmand {
		f := &fakeCmand{running: fine, services: beside, kept: map[int]string{5: old}, took: make(chan string, 1)}
		f.answer.From, f.answer.To = 7, 8
		return f
	}
	f := serve()
	want := result{stdout: "Config file updated from version 7 to 8\n\nUpdate complete.\n"}
	if got := checked(t, fine, f, "rollback", "5"); got != want {
		t.Errorf("rollback 5 = %+v; want %+v", got, want)
	}
	if got, want := <-f.took, "version 5: "+strings.Replace(old, `version='5'`, `version="8"`, 1); got != want {
		t.Errorf("cmand was sent %q; want %q", got, want)
	}
	f = serve()
	want = result{stdout: "vm:db removed (left running on node2, unmanaged and without failover)\n"}
	for _, option := range []string{"-n", "--dry-run"} {
		if got := checked(t, fine, f, "rollback", option, "5"); got != want || len(f.took) > 0 {
			t.Errorf("rollback %s 5 = %+v; want %+v, and no update", option, got, want)
		}
	}
	for version, want := range map[string]string{
		"7": "ccs_tool: version 7 is already active\n", "9": "cmand refused the request: version 9 is not in this node's history; see ccs_tool history\n",
		"x": "ccs_tool: version \"x\" is not a positive integer\n", "0": "ccs_tool: version \"0\" is not a positive integer\n",
	} {
		if got := checked(t, fine, f, "rollback", version); got != (result{"", want, 1}) || len(f.took) > 0 {
			t.Errorf("rollback %s = %+v; want %q", version, got, want)
		}
	}
	if got := checked(t, fine, f, "rollback"); got.exit != 1 || !strings.HasPrefix(got.stderr, "Usage: ccs_tool rollback") {
		t.Errorf("rollback without a version: %+v; want the usage and a failure", got)
	}
}
