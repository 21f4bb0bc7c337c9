package conf

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// two is a file with two fenced nodes, n1 and n2; rm goes into <rm>.
func two(rm string) string {
	fence := `<fence><method name="1"><device name="f"/></method></fence>`
	return `<cluster name="a" config_version="1"><clusternodes>` +
		`<clusternode name="n1" nodeid="1">` + fence + `</clusternode>` +
		`<clusternode name="n2" nodeid="2">` + fence + `</clusternode></clusternodes>` +
		`<fencedevices><fencedevice name="f" agent="fence_f"/></fencedevices>` +
		"\n<rm>" + rm + `</rm></cluster>`
}

func TestArticle(t *testing.T) {
	d, err := Parse("cluster.conf", sample(t, "article-rm.conf"))
	if err != nil {
		t.Fatal(err)
	}
	got, faults := d.Config()
	if len(faults) > 0 {
		t.Errorf("faults:\n%v", faults)
	}
	if err := got.Runnable(); err != nil {
		t.Errorf("Runnable() = %v", err)
	}
	methods := func(blade, host string) []FenceMethod {
		return []FenceMethod{
			{Name: "1", Devices: []Device{{Name: "blade-mgmt", Attrs: []Attr{{"blade", blade}}}}},
			{Name: "2", Devices: []Device{{Name: "manual", Attrs: []Attr{{"nodename", host}}}}},
		}
	}
	vm := func(name, domain string) Service {
		return Service{Type: "vm", Name: name, Resources: []string{"vm:" + name}, Domain: domain, Autostart: true, DependMode: "hard", VM: &VM{
			Migrate: "live", Hypervisor: "auto", HypervisorURI: "auto", MigrationURI: "auto",
			StartTimeout: 300 * time.Second, StopTimeout: 120 * time.Second, MigrateTimeout: 600 * time.Second,
			StatusInterval: 30 * time.Second, StatusTimeout: 10 * time.Second, DeepInterval: 60 * time.Second, DeepTimeout: 20 * time.Second, Guest: Guest{ReadyTimeout: 300 * time.Second},
		}}
	}
	want := &Config{
		Name: "examplecluster", Version: 2, Alias: "kvmcluster",
		ClusterID: 62031, TwoNode: true, ExpectedVotes: 1,
		Multicast: "225.0.0.250", TTL: 1, Port: 5405,
		Totem: Totem{Token: 10 * time.Second, SecAuth: true},
		Nodes: []Node{
			{Name: "host1-cluster.example.com", ID: 1, Votes: 1, Fence: methods("1", "host1.example.com")},
			{Name: "host2-cluster.example.com", ID: 2, Votes: 1, Fence: methods("2", "host2.example.com")},
		},
		FenceDevices: []FenceDevice{
			{Name: "blade-mgmt", Agent: "fence_bladecenter", Attrs: []Attr{{"agent", "fence_bladecenter"},
				{"ipaddr", "192.168.10.100"}, {"login", "fence"}, {"passwd", "redhat"}}},
			{Name: "manual", Agent: "fence_manual", Attrs: []Attr{{"agent", "fence_manual"}}},
		},
		FenceDaemon: FenceDaemon{PostJoinDelay: 30 * time.Second, OverrideTime: 3 * time.Second,
			OverridePath: "/var/run/cluster/fenced_override", AgentTimeout: 2 * time.Minute},
		Domains: []FailoverDomain{
			{Name: "kvm-node1", Members: []DomainMember{{Node: "host1-cluster.example.com", Priority: 1}}},
			{Name: "kvm-node2", Members: []DomainMember{{Node: "host2-cluster.example.com", Priority: 1}}},
		},
		Services: []Service{vm("vm1", "kvm-node1"), vm("vm2", "kvm-node2"), vm("vm3", "kvm-node1"), vm("vm4", "kvm-node2")},

		StatusPollInterval: 10 * time.Second,
		Limits:             Limits{Starts: 4, Stops: 8, Migrations: 2},
		InquorateTimeout:   time.Minute,
		WatchdogTimeout:    10 * time.Second,
		ShutdownPolicy:     "stop",
		ShutdownTimeout:    5 * time.Minute,
		StartGuard:         true,
		BusyTimeout:        time.Hour,
		Secrets:            got.Secrets, // TestSecretsAreHidden
	}
	// The id by hand: FNV-1a of the name, folded.
	h := uint32(0x811c9dc5)
	for _, b := range []byte(want.Name) {
		h = (h ^ uint32(b)) * 0x01000193
	}
	want.ClusterID = h>>16 ^ h&0xffff
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("Config (-want +got):\n%s", diff)
	}
}

func TestEverySettingIsRead(t *testing.T) {
	c, faults := parse(t, `<cluster name="a" config_version="7">
<cman two_node="0" expected_votes="2" cluster_id="77" port="6000" keyfile="/k" transport="udpu"><multicast addr="239.1.1.1" ttl="4"/><altmulticast port="6001"/></cman>
<totem token="21000" consensus="30000" secauth="off" netmtu="1100" rrp_mode="active" window_size="300" token_retransmit="900" join="60" max_messages="17"/>
<fence_daemon post_join_delay="20" post_fail_delay="5" override_time="0" override_path="/o" clean_start="1" skip_undefined="1" agent_timeout="300"/>
<clusternodes><clusternode name="n1" nodeid="3" votes="2"><altname name="n1-b"/><fence><method name="1"><device name="f" port="1"/></method></fence>
<unfence><device name="f" port="1" action="on"/></unfence></clusternode></clusternodes>
<fencedevices><fencedevice name="f" agent="fence_f"/></fencedevices>
<rm status_poll_interval="3" inquorate_timeout="30" max_starts="1" max_stops="2" max_migrations="3" shutdown_policy="migrate" shutdown_timeout="90"><vm name="v" autostart="0" exclusive="yes" recovery="relocate" max_restarts="3" restart_expire_time="5m"
 depend="vm:w" depend_mode="soft" priority="4" xmlfile="/x" path="/p" snapshot="/s" migrate="pause" migrate_options="--o" tunnelled="1"
 migration_mapping="a:b" use_virsh="1" status_program="/bin/true" hypervisor="qemu" hypervisor_uri="qemu:///x" migration_uri="qemu+ssh://%s/x"
 no_kill="yes"><action name="start" timeout="10"/><action name="stop" timeout="1m"/><action name="migrate" timeout="1h"/><action name="status" interval="9"/>
 <action name="status" depth="10" interval="2m" timeout="45"/></vm>
<vm name="w"><script/><action name="status" depth="*" interval="7"/></vm></rm></cluster>`).Config()
	if len(faults) != 1 || !strings.Contains(faults[0].Message, "clean_start disables") {
		t.Errorf("faults:\n%v", faults)
	}
	want := &Config{
		Name: "a", Version: 7, ClusterID: 77, ExpectedVotes: 2, Transport: "udpu", Multicast: "239.1.1.1", TTL: 4, Port: 6000, AltPort: 6001, KeyFile: "/k",
		Totem: Totem{Token: 21 * time.Second, Consensus: 30 * time.Second, NetMTU: 1100, RRPMode: "active",
			Extra: []Attr{{"token_retransmit", "900"}, {"join", "60"}, {"window_size", "300"}}},
		FenceDaemon: FenceDaemon{PostJoinDelay: 20 * time.Second, PostFailDelay: 5 * time.Second, OverridePath: "/o", CleanStart: true,
			SkipUndefined: true, AgentTimeout: 5 * time.Minute},
		FenceDevices: []FenceDevice{{Name: "f", Agent: "fence_f", Attrs: []Attr{{"agent", "fence_f"}}}},
		Nodes: []Node{{Name: "n1", ID: 3, Votes: 2, AltNames: []string{"n1-b"},
			Fence:   []FenceMethod{{Name: "1", Devices: []Device{{Name: "f", Attrs: []Attr{{"port", "1"}}}}}},
			Unfence: []Device{{Name: "f", Attrs: []Attr{{"port", "1"}, {"action", "on"}}}}}},
		StatusPollInterval: 3 * time.Second,
		Limits:             Limits{Starts: 1, Stops: 2, Migrations: 3, MigrationsSet: true},
		InquorateTimeout:   30 * time.Second,
		WatchdogTimeout:    10 * time.Second,
		ShutdownPolicy:     "migrate",
		ShutdownTimeout:    90 * time.Second,
		ShutdownTimeoutSet: true,
		StartGuard:         true,
		BusyTimeout:        time.Hour,
		Services: []Service{
			{Type: "vm", Name: "v", Resources: []string{"vm:v"}, Exclusive: 1, Recovery: "relocate", MaxRestarts: 3, RestartExpire: 5 * time.Minute,
				Depend: "vm:w", DependMode: "soft", Priority: 4, VM: &VM{XMLFile: "/x", Path: "/p", Snapshot: "/s", Migrate: "pause",
					MigrateOptions: "--o", Tunnelled: true, Mapping: "a:b", UseVirsh: "1", StatusProgram: "/bin/true", Hypervisor: "qemu",
					HypervisorURI: "qemu:///x", MigrationURI: "qemu+ssh://%s/x", NoKill: true,
					StartTimeout: 10 * time.Second, StopTimeout: time.Minute, MigrateTimeout: time.Hour, MigrateTimeoutSet: true, StopTimeoutSet: true,
					StatusInterval: 9 * time.Second, StatusTimeout: 10 * time.Second, DeepInterval: 2 * time.Minute, DeepTimeout: 45 * time.Second, Guest: Guest{ReadyTimeout: 300 * time.Second}}},
			{Type: "vm", Name: "w", Resources: []string{"vm:w"}, Autostart: true, DependMode: "hard", Children: true, VM: &VM{Migrate: "live", Hypervisor: "auto",
				HypervisorURI: "auto", MigrationURI: "auto", StartTimeout: 300 * time.Second, StopTimeout: 120 * time.Second,
				MigrateTimeout: 600 * time.Second, StatusInterval: 7 * time.Second, StatusTimeout: 10 * time.Second,
				DeepInterval: 7 * time.Second, DeepTimeout: 20 * time.Second, Guest: Guest{ReadyTimeout: 300 * time.Second}}},
		},
		Secrets: c.Secrets, // TestSecretsAreHidden
	}
	if diff := cmp.Diff(want, c); diff != "" {
		t.Errorf("Config (-want +got):\n%s", diff)
	}
}

// Each file is two("") with one thing changed.
func TestCheckNamesWhatIsWrong(t *testing.T) {
	for _, test := range []struct {
		name, old, new string
		want           string // without the place
		at             int    // column in line 1; 0: not asked
	}{
		{"nothing", "", "", "", 0},
		{"node name twice", `"n2"`, `"n1"`, `duplicate clusternode "n1": node names must be unique`, 0},
		{"node id twice", `nodeid="2"`, `nodeid="1"`, `clusternode "n2" shares nodeid 1 with "n1": node IDs must be unique`, 0},
		{"device misspelled", `<device name="f"/>`, `<device name="g"/>`,
			`device "g" of clusternode "n1" matches no fencedevice: expected "f"`, 118},
		{"no device resolves", `<fencedevice name="f"`, `<fencedevice name="g"`,
			`warning: device "f" of clusternode "n1" matches no fencedevice: expected a fencedevice of that name`, 0},
		{"too many votes", `nodeid="1"`, `nodeid="1" votes="256"`, `clusternode "n1" has 256 votes: expected 0 to 255`, 0},
		{"transport unknown", `<clusternodes>`, `<cman transport="tcp"/><clusternodes>`,
			`unknown transport "tcp": expected udp, udpb, udpu or rdma`, 0},
		{"broadcast by udpu", `<clusternodes>`, `<cman transport="udpu" broadcast="yes"/><clusternodes>`,
			`transport "udpu" conflicts with broadcast: expected udpb`, 0},
		{"ttl too high", `<clusternodes>`, `<cman><multicast ttl="300"/></cman><clusternodes>`,
			`ttl 300 is out of range: expected 0 to 255`, 0},
		{"no name", `name="a" `, ``, `cluster has no name: no node can start; expected 1 to 15 characters`, 1},
		{"long name", `name="a"`, `name="abcdefghijklmnop"`,
			`cluster name "abcdefghijklmnop" is too long: no node can start; expected at most 15 characters`, 10},
		{"name with a brace", `name="a"`, `name="a{"`,
			`cluster name "a{" is invalid for corosync: no node can start; remove braces, control characters and surrounding spaces`, 10},
		{"name before a blank", `name="a"`, `name="a "`,
			`cluster name "a " is invalid for corosync: no node can start; remove braces, control characters and surrounding spaces`, 10},
		{"name with a blank", `name="a"`, `name="a b"`, "", 0},
		{"node name with a blank", `"n2"`, `"n 2"`, `clusternode name "n 2" is invalid for corosync: no node can start; remove spaces and braces`, 0},
		{"port that is none", `<clusternodes>`, `<cman port="65536"/><clusternodes>`, `port 65536 is out of range: no node can start; expected 1 to 65535`, 0},
		{"multicast port that is none", `<clusternodes>`, `<cman><multicast port="-1"/></cman><clusternodes>`, `port -1 is out of range: no node can start; expected 1 to 65535`, 0},
		{"second name of one node", `nodeid="1">`, `nodeid="1"><altname name="b1"/>`,
			`clusternode "n2" has 0 altnames and "n1" has 1: no node can start; all nodes need the same number`, 38},
		{"third name", `nodeid="1">`, `nodeid="1"><altname name="b1"/><altname name="c1"/>`, `clusternode "n1" has 2 altnames: no node can start; expected one at most`, 38},
		{"no version", ` config_version="1"`, ``, `warning: cluster has no config_version; using 0`, 1},
		{"version with a letter", `config_version="1"`, `config_version="1b"`, `warning: config_version "1b" is not a number; using 1`, 19},
		{"no nodeid", ` nodeid="2"`, ``, `clusternode "n2" has no nodeid: no node can start; expected 1 to 65535`, 0},
		{"nodeid 0", `nodeid="2"`, `nodeid="0"`, `clusternode "n2" has nodeid 0: no node can start; expected 1 to 65535`, 0},
		{"nameless node", `name="n2" `, ``, `warning: clusternode without a name is ignored`, 0},
		{"two_node with more votes", `nodeid="1">`, `nodeid="1" votes="3">`, ``, 0},
		{"unknown element", `<clusternodes>`, `<cmna/><clusternodes>`, `warning: unknown element <cmna> in <cluster> is ignored`, 38},
		{"unknown attribute", `nodeid="1"`, `nodeid="1" vote="2"`, `warning: unknown attribute vote in <clusternode> is ignored`, 0},
		{"element twice", `<clusternodes>`, `<cman/><cman/><clusternodes>`, `warning: duplicate <cman>: only the first is used`, 45},
		{"no fence method", `<fence><method name="1"><device name="f"/></method></fence></clusternode><clusternode name="n2"`, `</clusternode><clusternode name="n2"`,
			`warning: clusternode "n1" has no fence method: when it fails, its services stay down`, 0},
		{"empty method", `<device name="f"/></method></fence></clusternode><cl`, `</method></fence></clusternode><cl`,
			`warning: method "1" of clusternode "n1" has no device: it always fails`, 0},
		{"fencedevice twice", `<fencedevices>`, `<fencedevices><fencedevice name="f" agent="fence_g"/>`,
			`warning: duplicate fencedevice "f": only the first is used`, 0},
		{"fencedevice without agent", ` agent="fence_f"`, ``, `warning: fencedevice "f" has no agent: fencing with it fails`, 0},
		{"negative delay", `<clusternodes>`, `<fence_daemon post_join_delay="-1"/><clusternodes>`,
			`warning: post_join_delay -1 is ignored: expected at least 0`, 0},
		{"expected_votes too low", `<clusternodes>`, `<cman expected_votes="1"/><clusternodes>`, `warning: expected_votes 1 is less than the nodes' 2 votes: two partitions could both be quorate until all nodes have joined; remove the attribute`, 0},
		{"expected_votes too high", `<clusternodes>`, `<cman expected_votes="3"/><clusternodes>`, `warning: expected_votes 3 is more than the nodes' 2 votes: the cluster tolerates fewer node failures; remove the attribute`, 0},
		{"expected_votes out of reach", `<clusternodes>`, `<cman expected_votes="4"/><clusternodes>`, `warning: expected_votes 4 requires 3 votes for quorum, but the nodes have 2: the cluster is never quorate; remove the attribute`, 0},
		{"clean_start", `<clusternodes>`, `<fence_daemon clean_start="1"/><clusternodes>`, `warning: clean_start disables startup fencing: services on an unreachable node can be started a second time (split brain); remove the attribute`, 0},
		{"a number that corosync would not start with", `<clusternodes>`, `<totem merge="29"/><clusternodes>`, `warning: merge "29" is ignored: expected a number from 30 to 3600000`, 0},
		{"a number that is none", `<clusternodes>`, `<totem netmtu="11oo"/><clusternodes>`, `warning: netmtu "11oo" is ignored: expected a number from 576 to 65535`, 0},
		{"a number that corosync would end with", `<clusternodes>`, `<totem window_size="100000"/><clusternodes>`, `warning: window_size "100000" is ignored: expected a number from 1 to 1000`, 0},
		{"a shutdown policy that does not exist", `<rm>`, `<rm shutdown_policy="conditional">`, `warning: shutdown_policy "conditional" is ignored: expected stop, migrate or freeze`, 0},
		{"a mode that does not exist", `<clusternodes>`, `<totem rrp_mode="rr"/><clusternodes>`, `warning: rrp_mode "rr" is ignored: expected none, passive or active`, 0},
		{"more retransmits than the token holds", `<clusternodes>`, `<totem token_retransmits_before_loss_const="400"/><clusternodes>`, `warning: token_retransmits_before_loss_const 400 is ignored: a token of 10000 ms allows at most 333 retransmits, 30 ms apart`, 0},
		{"a retransmit after the token", `<clusternodes>`, `<totem token_retransmit="10000"/><clusternodes>`, `warning: token_retransmit 10000 is ignored: expected less than the token, 10000`, 0},
		{"a join over the consensus of two", `<clusternodes>`, `<totem join="2001"/><clusternodes>`, `warning: join 2001 is ignored: expected at most 2000, unless consensus is raised to match`, 0},
		{"a consensus under join", `<clusternodes>`, `<totem join="60" consensus="59"/><clusternodes>`, `warning: consensus 59 is ignored: expected at least join, 60`, 0},
		{"a port that is none", `<clusternodes>`, `<cman><altmulticast port="65536"/></cman><clusternodes>`, `warning: port "65536" is ignored: expected a number from 1 to 65535`, 0},
		{"an attribute that corosync 3 lacks", `<clusternodes>`, `<totem rrp_problem_count_threshold="3"/><clusternodes>`, `advice: rrp_problem_count_threshold is ignored: link failure and recovery times are derived from the token timeout`, 0},
		{"an element that has no use here", `<clusternodes>`, `<group/><clusternodes>`, `advice: <group> is ignored: groupd is not used`, 0},
		{"a daemon for guests", `<clusternodes>`, `<fence_xvmd/><clusternodes>`, `warning: fence_xvmd is not started: guests that fence each other with fence_xvm need fence_virtd on every node`, 0},
		{"an attribute that nobody knows", `<clusternodes>`, `<totem tokn="3"/><clusternodes>`, `warning: unknown attribute tokn in <totem> is ignored`, 0},
		{"poll interval 0", `<rm>`, `<rm status_poll_interval="0">`, `warning: status_poll_interval 0 is ignored: expected at least 1`, 0},
		{"domain missing", `<rm>`, `<rm><vm name="v" domain="d"/>`, `warning: domain "d" of vm:v does not exist: the service can run on any node`, 0},
		{"limit 0", `<rm>`, `<rm max_starts="0">`, `warning: max_starts 0 is ignored: expected at least 1`, 0},
		{"dependency missing", `<rm>`, `<rm><vm name="v" depend="vm:w"/>`, `warning: vm:v depends on "vm:w", which does not exist`, 0},
		{"dependency on itself", `<rm>`, `<rm><vm name="v" depend="vm:w"/><vm name="w" depend="vm:v"/>`, `warning: vm:v depends on itself (vm:v > vm:w > vm:v): it never starts`, 0},
		{"recovery that does not exist", `<rm>`, `<rm><vm name="v" recovery="relocat"/>`, `warning: recovery "relocat" of vm:v is treated as restart: expected restart, relocate, disable or restart-disable`, 0},
		{"reference to nothing", `<rm>`, `<rm><vm ref="v"/>`, `warning: reference to nonexistent resource "v" (type vm) is ignored`, 0},
		{"service of another type", `<rm>`, `<rm><script name="s"/>`, `warning: <script> directly in <rm> is ignored: expected <vm> or <service>`, 0},
		{"autostart yes", `<rm>`, `<rm><vm name="v" autostart="yes"/>`, `warning: autostart "yes" is not a number; using 0`, 0},
		{"time without unit known", `<rm>`, `<rm><vm name="v" restart_expire_time="5x"/>`,
			`warning: restart_expire_time "5x" is read as 0 seconds: expected whole numbers with the units s, m, h, d, w or y, such as 90s or 1h30m`, 0},
		{"name too long", `<rm>`, `<rm><vm name="` + strings.Repeat("v", 61) + `"/>`,
			`warning: name vm:` + strings.Repeat("v", 61) + ` is too long: expected at most 63 bytes`, 0},
		{"name of two lines", `<rm>`, `<rm><vm name="a&#10;b"/>`, `name "vm:a\nb" contains a control character, which breaks status output and monitoring; rename the service`, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			d := parse(t, strings.Replace(two(""), test.old, test.new, 1))
			var got []string
			for _, f := range d.Check() {
				if f.Line < 1 || f.Column < 1 {
					t.Errorf("%v has no place", f)
				}
				if test.at != 0 && (f.Line != 1 || f.Column != test.at) {
					t.Errorf("%v: want column %d", f, test.at)
				}
				got = append(got, strings.TrimPrefix(f.String(), fmt.Sprintf("c:%d:%d: ", f.Line, f.Column)))
			}
			switch {
			case test.want == "" && len(got) > 0:
				t.Errorf("Check() = %q, want nothing", got)
			case test.want != "" && !slices.Contains(got, test.want):
				t.Errorf("Check() = %q, want %q", got, test.want)
			}
		})
	}
}

func TestTwoNodeIsChecked(t *testing.T) {
	text := strings.Replace(two(""), "<clusternodes>", `<cman two_node="1" expected_votes="2"/><clusternodes>`, 1)
	text = strings.Replace(text, `nodeid="2"`, `nodeid="2" votes="3"`, 1)
	want := []string{
		`c:1:44: two_node is set and clusternode "n2" has 3 votes: no node can start; expected 1`,
		`c:1:57: warning: expected_votes 2 is ignored: two_node sets it to 1`,
	}
	if diff := cmp.Diff(want, lineList(parse(t, text).Check())); diff != "" {
		t.Errorf("Check() (-want +got):\n%s", diff)
	}
}

func TestFirstOneWins(t *testing.T) {
	c, _ := parse(t, `<cluster name="a"><cman port="1"/><cman port="2"/><clusternodes><clusternode name="n" nodeid="1" votes="2"/>`+
		`<clusternode name="n" nodeid="2"/><clusternode name="m" nodeid="1"/></clusternodes><fencedevices>`+
		`<fencedevice name="f" agent="x"/><fencedevice name="f" agent="y"/></fencedevices></cluster>`).Config()
	if len(c.Nodes) != 2 || c.NodeByName("n").Votes != 2 || c.NodeByID(1).Name != "n" {
		t.Errorf("nodes = %v", c.Nodes)
	}
	if c.NodeByID(2) != nil || c.NodeByID(0) != nil {
		t.Error("a node has id 2 or 0")
	}
	if c.Port != 1 || len(c.FenceDevices) != 1 || c.FenceDevices[0].Agent != "x" {
		t.Errorf("port = %d, fence devices = %v", c.Port, c.FenceDevices)
	}
}

func TestAtMostEightMethodsAndDevices(t *testing.T) {
	method := `<method name="m"><device name="f"/>` + strings.Repeat(`<device name="f"/>`, 8) + `</method>`
	text := strings.Replace(two(""), `<fence>`, `<fence>`+strings.Repeat(method, 8), 1)
	c, _ := parse(t, text).Config()
	if n := c.Nodes[0]; len(n.Fence) != 8 || len(n.Fence[0].Devices) != 8 {
		t.Errorf("%d methods, %d devices; want 8 and 8", len(n.Fence), len(n.Fence[0].Devices))
	}
}

// TestWrappedAttributes reads values on two lines as XML has them.
func TestWrappedAttributes(t *testing.T) {
	doc, err := Parse("c", []byte("<cluster name=\"c\"\n config_version='7'><rm><failoverdomains><failoverdomain name=\"db hosts\"/></failoverdomains>\r\n"+
		"<vm name=\"a\" domain=\"db\n hosts\"/><vm name='b' domain='db\r\nhosts' path='a&#10;b'/></rm></cluster>"))
	if err != nil {
		t.Fatal(err)
	}
	c, _ := doc.Config()
	if a, b := c.Services[0], c.Services[1]; a.Domain != "db  hosts" || b.Domain != "db hosts" || b.VM.Path != "a\nb" || c.Version != 7 {
		t.Errorf("%q, %q, %q and version %d", a.Domain, b.Domain, b.VM.Path, c.Version)
	}
}
