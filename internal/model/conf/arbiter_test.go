package conf

import (
	"fmt"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
)

func arbiterConfig(t *testing.T, nodes int, elements string) (*Config, Faults) {
	t.Helper()
	text := `<cluster name="c" config_version="1">` + elements + "<clusternodes>"
	for i := range nodes {
		text += fmt.Sprintf(`<clusternode name="n%d" nodeid="%[1]d"/>`, i+1)
	}
	return parse(t, text+"</clusternodes></cluster>").Config()
}

func TestArbiterRefusals(t *testing.T) {
	for elements, want := range map[string]string{
		`<arbiter/>`:                                    `host "" is invalid`,
		`<arbiter host="a&#10;}"/>`:                     "is invalid",
		`<arbiter host="-x"/>`:                          "is invalid",
		`<arbiter host="n1"/>`:                          "is a cluster node",
		`<arbiter host="a" port="70000"/>`:              "70000",
		`<arbiter host="a" algorithm="test"/>`:          "expected ffsplit or lms",
		`<arbiter host="a" tie_breaker="n9"/>`:          `"n9"`,
		`<arbiter host="a"/><quorumd label="q"/>`:       "only one quorum device",
		`<arbiter host="a"/><cman two_node="1"/>`:       "remove two_node",
		`<arbiter host="a"/><cman expected_votes="1"/>`: "the 3 votes",
		`<cman stale_state="run"/>`:                     "expected wait or warn",
	} {
		if c, faults := arbiterConfig(t, 2, elements); c.Arbiter != nil || !strings.Contains(fmt.Sprint(faults), want) {
			t.Errorf("%s: arbiter %v, faults %v; want %q", elements, c.Arbiter, faults, want)
		}
	}
	if c, _ := arbiterConfig(t, 2, `<arbiter host="a" tls="required" tie_breaker="n2"/>`); !c.Arbiter.TLS || c.Arbiter.TieBreaker != "2" {
		t.Errorf("got %+v; want TLS and tie breaker 2", c.Arbiter)
	}
}

func TestTallyWithDevice(t *testing.T) {
	one := cluster.NodeIDs{1}
	for _, tt := range []struct {
		nodes    int
		elements string
		want     Tally
		waits    bool
	}{
		{3, ``, Tally{1, 0, 2}, false},
		{3, `<cman expected_votes="1"/>`, Tally{1, 0, 2}, false},
		{2, `<cman two_node="1"/>`, Tally{1, 0, 1}, true},
		{2, `<cman two_node="1" stale_state="warn"/>`, Tally{1, 0, 1}, false},
		{2, `<cman two_node="1" stale_state="wait"/>`, Tally{1, 0, 1}, true},
		{2, `<quorumd label="q"/>`, Tally{1, 1, 2}, true},
		{4, `<arbiter host="a"/>`, Tally{1, 1, 3}, true},
		{4, `<arbiter host="a" algorithm="lms"/><cman stale_state="warn"/>`, Tally{1, 3, 4}, false},
	} {
		c, _ := arbiterConfig(t, tt.nodes, tt.elements)
		if got := c.Tally(one, one, 0); got != tt.want || c.WaitsIfStale() != tt.waits {
			t.Errorf("%d nodes, %s: %+v, waits %v; want %+v, %v", tt.nodes, tt.elements, got, c.WaitsIfStale(), tt.want, tt.waits)
		}
	}
}
