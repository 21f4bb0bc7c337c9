package backup

import (
	"fmt"
	"strings"
	"testing"
)

// clusterOf has nodes n1 and up, each with its own BMC and a shared PDU.
func clusterOf(nodes int, rest string) []byte {
	text, devices := `<cluster name="a" config_version="3"><!-- kept --><clusternodes>`, ""
	for i := 1; i <= nodes; i++ {
		text += fmt.Sprintf(`<clusternode name="n%[1]d" nodeid="%[1]d"><fence><method name="1"><device name="bmc%[1]d"/></method><method name="2"><device name="pdu" port="%[1]d"/></method></fence></clusternode>`, i)
		devices += fmt.Sprintf(`<fencedevice name="bmc%d" agent="fence_ipmilan"/>`, i)
	}
	return []byte(text + `</clusternodes><fencedevices>` + devices + `<fencedevice name="pdu" agent="fence_apc"/><fencedevice name="spare" agent="fence_apc"/></fencedevices>` + rest + `</cluster>`)
}

func TestWithoutNode(t *testing.T) {
	domain := func(members string) string {
		return `<rm><failoverdomains><failoverdomain name="d" restricted="1"><failoverdomainnode name="n2"/>` + members + `</failoverdomain></failoverdomains><vm name="web" domain="d"/></rm>`
	}
	implicit := strings.NewReplacer(` nodeid="1"`, "", ` nodeid="2"`, "", ` nodeid="3"`, "").Replace(string(clusterOf(3, "")))
	for name, tc := range map[string]struct {
		text       []byte
		has, lacks string
	}{
		"three to two":  {clusterOf(3, domain(`<failoverdomainnode name="n1"/>`)), `<cman two_node="1" expected_votes="1" stale_state="wait"/>`, "failoverdomainnode name=\"n2"},
		"four to three": {clusterOf(4, `<cman expected_votes="4" port="5409"/>`), `<cman port="5409"/>`, "two_node"},
		"two to one":    {clusterOf(2, `<cman two_node="1" expected_votes="1"/>`), `<cman/>`, "two_node"},
		"quorum disk":   {clusterOf(3, `<cman expected_votes="5"/><quorumd label="q" votes="2"/>`), `votes="1"`, "two_node"},
		"implicit IDs":  {[]byte(implicit), `name="n3" nodeid="3"`, `nodeid="2"`},
	} {
		next, err := WithoutNode(tc.text, "n2")
		if err == nil {
			_, err = Load(next)
		}
		for _, want := range []string{tc.has, `config_version="4"`, "<!-- kept -->", `"bmc1" agent`, `"pdu" agent`, `"spare"`} {
			if err != nil || !strings.Contains(string(next), want) {
				t.Errorf("%s: %v; want %s in\n%s", name, err, want, next)
			}
		}
		for _, gone := range []string{tc.lacks, `"n2"`, "bmc2"} {
			if strings.Contains(string(next), gone) {
				t.Errorf("%s: %s remains in\n%s", name, gone, next)
			}
		}
	}
	if _, err := WithoutNode(clusterOf(3, domain("")), "n2"); err == nil || !strings.Contains(err.Error(), "vm:web is restricted to it") {
		t.Errorf("the only node of a restricted domain: %v", err)
	}
}

func TestWithoutVM(t *testing.T) {
	text := clusterOf(1, `<rm><vm name="db"/><vm name="app" depend="vm:db"/><service name="app"/></rm>`)
	if next, err := WithoutVM(text, "app"); err != nil || !strings.Contains(string(next), `<service name="app"/>`) || strings.Contains(string(next), `<vm name="app"`) {
		t.Errorf("WithoutVM(app) = %s, %v", next, err)
	}
	for name, want := range map[string]string{"db": "vm:app depends on vm:db", "typo": "vm:typo is not in cluster.conf"} {
		if _, err := WithoutVM(text, name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("WithoutVM(%s) = %v; want %q", name, err, want)
		}
	}
}
