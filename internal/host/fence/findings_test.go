package fence_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"fangnetz/internal/host/fence"
	"fangnetz/internal/model/conf"
)

// metadata are those of a power agent, of fence_scsi and of fence_brocade, cut
// short.
func metadata(agent string) (*fence.Metadata, error) {
	known := func(names ...string) (out []fence.Parameter) {
		for _, n := range names {
			name, old, renamed := strings.Cut(n, "<")
			if out = append(out, fence.Parameter{Name: name, Obsoletes: old}); renamed {
				out = append(out, fence.Parameter{Name: old, Deprecated: true})
			}
		}
		return out
	}
	actions := []fence.Action{{Name: "on"}, {Name: "off"}, {Name: "reboot"}, {Name: "status"}}
	switch agent {
	case "fence_apc":
		return &fence.Metadata{Parameters: known("action", "ip<ipaddr", "plug<port", "username<login", "password<passwd", "switch", "delay"), Actions: actions, Default: "reboot"}, nil
	case "fence_scsi":
		return &fence.Metadata{Parameters: known("action", "devices", "key", "plug<port"), Default: "off",
			Actions: []fence.Action{{Name: "on", Automatic: true, OnTarget: true}, {Name: "off"}, {Name: "status"}}}, nil
	case "fence_brocade":
		return &fence.Metadata{Parameters: known("action", "ip<ipaddr", "plug<port"), Default: "off", Actions: []fence.Action{{Name: "on", Automatic: true}, {Name: "off"}, {Name: "status"}}}, nil
	case "fence_ilo":
		m := &fence.Metadata{Parameters: known("action", "ip<ipaddr", "ribcl_version", "ssl_secure", "method"), Actions: actions, Default: "reboot"}
		for name, value := range map[string]string{"ssl": "1", "ssl_insecure": "", "ssh": "", "use_sudo": ""} {
			m.Parameters = append(m.Parameters, fence.Parameter{Name: name, Type: "boolean", Default: value})
		}
		for name, value := range map[string]string{"telnet_path": "/none/bin/telnet", "ssh_path": "/bin/sh", "sudo_path": "/none/bin/sudo", "api_path": "/none/api"} {
			m.Parameters = append(m.Parameters, fence.Parameter{Name: name, Type: "string", Default: value})
		}
		return m, nil
	case "fence_gone":
		return nil, fmt.Errorf("%w in /usr/sbin", fence.ErrNotInstalled)
	}
	return nil, fmt.Errorf("agent %s has no metadata", agent)
}

// file is a healthy cluster.conf of two nodes.
const file = `<cluster name="a" config_version="1">
<clusternodes>
<clusternode name="n1" nodeid="1"><fence><method name="1"><device name="pdu" plug="1"/></method></fence></clusternode>
<clusternode name="n2" nodeid="2"><fence><method name="1"><device name="pdu" plug="2"/></method></fence></clusternode>
</clusternodes>
<fencedevices>
<fencedevice name="pdu" agent="fence_apc" ip="10.0.0.9" username="u" password="secret"/>
<fencedevice name="pdu2" agent="fence_apc" ip="10.0.0.8" username="u" password="secret"/>
<fencedevice name="scsi" agent="fence_scsi" devices="/dev/sdx"/>
<fencedevice name="san" agent="fence_brocade" ip="10.0.0.7"/>
<fencedevice name="own" agent="/root/fence_own"/>
<fencedevice name="itself" agent="fence_watchdog"/>
<fencedevice name="human" agent="fence_manual"/>
</fencedevices>
</cluster>`

func TestFindings(t *testing.T) {
	const pdu1, pdu2 = `<device name="pdu" plug="1"/>`, `<device name="pdu" plug="2"/>`
	for _, c := range []struct {
		fact string
		swap []string
		want string
	}{
		{"a healthy file", nil, ""},
		{"old names", []string{`plug="1"`, `port="1" option="off"`, `ip="10.0.0.9" username`, `ipaddr="10.0.0.9" login`},
			`advice pdu: fencedevice "pdu": old parameter names are translated for fence_apc: ipaddr to ip, login to username, port to plug, option to action`},
		{"an option beside an action", []string{`plug="1"`, `plug="1" option="on" action="off"`},
			`advice pdu: fencedevice "pdu": old parameter names are translated for fence_apc: option to action`},
		{"lost names", []string{`plug="1"`, `blade="1"`}, `advice pdu: fencedevice "pdu": old parameter names are translated for fence_apc: blade to plug`},
		{"unknown names", []string{`plug="1"`, `plug="1" colour="red" nodename="x"`, `plug="2"`, `plug="2" colour="green"`},
			`warning pdu: fencedevice "pdu": fence_apc ignores unknown attribute colour`},
		{"an agent that says nothing", []string{pdu1, `<device name="own" colour="red"/>`, pdu2, `<device name="own" colour="red"/>`}, ""},
		{"an agent that is not here", []string{`"/root/fence_own"`, `"fence_gone"`, `"fence_brocade"`, `"fence_gone"`},
			`warning san: agent "fence_gone" of fencedevice "san" is not installed, so this host cannot fence with it`},
		{"programs that are not here", []string{`agent="fence_brocade"`, `agent="fence_ilo" ssl_secure="1"`},
			`warning san: fencedevice "san": fence_ilo runs /none/bin/telnet, which is not installed, so this host cannot fence with it`},
		{"programs that are not used", []string{`agent="fence_brocade"`, `agent="fence_ilo" ssl_secure="1" ssh="on" use_sudo="0"`}, ""},
		{"a program elsewhere", []string{`agent="fence_brocade"`, `agent="fence_ilo" ssl_secure="1" telnet_path="/bin/sh"`}, ""},
		{"a certificate", []string{`agent="fence_brocade"`, `agent="fence_ilo" ssh="1"`},
			`warning san: fencedevice "san": fence_ilo rejects self-signed certificates, unlike on RHEL 5 and 6; set ssl_insecure="1" to accept them, or ssl_secure="1" to require verification`},
		{"a certificate that is not looked at", []string{`agent="fence_brocade"`, `agent="fence_ilo" ssh="1" ssl_insecure="1"`}, ""},
		{"a cycle", []string{`agent="fence_brocade"`, `agent="fence_ilo" ssh="1" ssl_insecure="1" method="cycle"`},
			`warning san: fencedevice "san": method "cycle" reports success before the node is off, and fails if it is already off; use "onoff" if the device supports it`},
		{"status", []string{`plug="1"`, `plug="1" action="status"`},
			`warning n1 1 pdu: method "1" of clusternode "n1": device "pdu" will fail: action "status" does not fence the node; use off or reboot`},
		{"on alone", []string{`plug="1"`, `plug="1" option="on"`}, `advice pdu: fencedevice "pdu": old parameter names are translated for fence_apc: option to action` + "\n" +
			`warning n1 1 pdu: method "1" of clusternode "n1": device "pdu" will fail: action "on" does not fence the node; add an off action for the same plug before it`},
		{"two actions", []string{`plug="1"`, `plug="1" action="off"`, `ip="10.0.0.9"`, `ip="10.0.0.9" action="reboot"`},
			`warning n1 1 pdu: method "1" of clusternode "n1": device "pdu" has action "off", but action "reboot" of its fencedevice overrides it`},
		{"one plug for two", []string{`plug="1"`, `plug="2"`},
			`warning n2 pdu: clusternodes "n1" and "n2" are fenced through the same plug "2" (see device "pdu"); each node needs its own`},
		{"one plug for two, under two names", []string{`plug="1"`, `port="2" delay="5"`}, `advice pdu: fencedevice "pdu": old parameter names are translated for fence_apc: port to plug` + "\n" +
			`warning n2 pdu: clusternodes "n1" and "n2" are fenced through the same plug "2" (see device "pdu"); each node needs its own`},
		{"one plug for two, on another switch", []string{`plug="1"`, `plug="2" switch="3"`}, ""},
		{"one plug for two, on another strip", []string{pdu1, `<device name="pdu2" plug="2"/>`}, ""},
		{"one address for two", []string{pdu1, `<device name="pdu"/>`, pdu2, `<device name="pdu"/>`},
			`warning n2 pdu: clusternodes "n1" and "n2" are fenced through the same address (see device "pdu"); each node needs its own`},
		{"two supplies, rebooted", []string{pdu1, pdu1 + `<device name="pdu2" plug="1"/>`},
			`warning n1 1: method "1" of clusternode "n1": the 2 power supplies are never off at the same time; turn all off before turning any on (off, off, on, on)`},
		{"two supplies, one after the other", []string{pdu1,
			`<device name="pdu" plug="1" action="off"/><device name="pdu" plug="1" action="on"/><device name="pdu2" plug="1" action="off"/><device name="pdu2" plug="1" action="on"/>`},
			`warning n1 1: method "1" of clusternode "n1": the 2 power supplies are never off at the same time; turn all off before turning any on (off, off, on, on)`},
		{"two supplies, right", []string{pdu1,
			`<device name="pdu" plug="1" action="off"/><device name="pdu2" plug="1" action="off"/><device name="pdu" plug="1" action="on"/><device name="pdu2" plug="1" action="on"/>`}, ""},
		{"two supplies, left off", []string{pdu1, `<device name="pdu" plug="1" action="off"/><device name="pdu2" plug="1" action="off"/>`}, ""},
		{"two supplies in one list", []string{pdu1, `<device name="pdu" plug="1,5"/>`}, ""},
		{"storage and power", []string{pdu1, `<device name="san" plug="1"/>` + pdu1},
			`warning n1 san: clusternode "n1" has no <unfence> with device "san", so it cannot regain storage access after fencing; add one with action="on"`},
		{"registration is implied", []string{pdu1, `<device name="scsi"/>`}, ""},
		{"all register", []string{pdu1, `<device name="scsi"/>`, `</fence></clusternode>`, `</fence><unfence><device name="scsi" action="on"/></unfence></clusternode>`}, ""},
		{"unfenced by off", []string{pdu1, `<device name="scsi"/>`, `</fence></clusternode>`, `</fence><unfence><device name="scsi"/></unfence></clusternode>`},
			`warning n1 scsi: unfence of clusternode "n1": device "scsi" has action "off"; set action="on"` + "\n" +
				`warning n2 scsi: unfence of clusternode "n2": device "scsi" has action "off"; set action="on"`},
		{"unfenced by a power switch", []string{`</fence></clusternode>`, `</fence><unfence><device name="pdu" plug="7" action="on"/></unfence></clusternode>`},
			`warning n1 pdu: unfence of clusternode "n1": fence_apc is a power agent, but listing device "pdu" in <unfence> makes it count as fabric fencing; remove it from <unfence>` + "\n" +
				`warning n2 pdu: unfence of clusternode "n2": fence_apc is a power agent, but listing device "pdu" in <unfence> makes it count as fabric fencing; remove it from <unfence>`},
		{"one has unfence", []string{pdu1, `<device name="own"/></method></fence><unfence><device name="own" action="on"/></unfence><fence><method name="2">`, pdu2, `<device name="own"/>`},
			`warning n2 own: clusternode "n2" has no <unfence> with device "own", so it cannot regain storage access after fencing; add one with action="on"`},
		{"a watchdog", []string{pdu1, `<device name="itself"/>`}, ""},
		{"a watchdog beside another device", []string{pdu1, `<device name="itself"/>` + pdu1},
			`warning n1 1 itself: method "1" of clusternode "n1": fence_watchdog must be the only device in its method, or the method fails`},
		{"a pair needs no delay", []string{`<clusternodes>`, `<cman two_node="1" expected_votes="1"/><clusternodes>`}, ""},
		{"one that wins", []string{`<clusternodes>`, `<cman two_node="1" expected_votes="1"/><clusternodes>`, `plug="2"`, `plug="2" delay="5"`}, ""},
		{"a watchdog and two_node", []string{pdu1, `<device name="itself"/>`, `<clusternodes>`, `<cman two_node="1" expected_votes="1"/><clusternodes>`},
			`error n1 1 itself: method "1" of clusternode "n1": fence_watchdog cannot work with two_node, because an isolated node keeps quorum and never resets itself`},
	} {
		t.Run(c.fact, func(t *testing.T) {
			doc, err := conf.Parse("c", []byte(strings.NewReplacer(c.swap...).Replace(file)))
			if err != nil {
				t.Fatal(err)
			}
			cfg, _ := doc.Config()
			var got []string
			for _, f := range fence.Findings(cfg, metadata) {
				where := strings.Join(strings.Fields(f.Node+" "+f.Method+" "+f.Device), " ")
				got = append(got, fmt.Sprintf("%v %s: %s", f.Severity, where, f.Message))
			}
			if diff := cmp.Diff(c.want, strings.Join(got, "\n")); diff != "" {
				t.Errorf("Findings (-want +got):\n%s", diff)
			}
		})
	}
}
