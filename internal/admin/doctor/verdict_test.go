package doctor

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

// rules is a chain for what comes in, with that policy: pairs of what is done and
// on which condition.
func rules(policy string, pairs ...string) string {
	text := `{"nftables":[{"chain":{"family":"inet","table":"t","name":"x"}},{"rule":{"family":"inet","table":"t","chain":"x","expr":[{"drop":null}]}},` +
		`{"chain":{"family":"inet","table":"t","name":"in","type":"filter","hook":"input","policy":"` + policy + `"}}`
	for i := 0; i+1 < len(pairs); i += 2 {
		expr := strings.Trim(pairs[i+1]+","+pairs[i], ",")
		text += `,{"rule":{"family":"inet","table":"t","chain":"in","expr":[` + expr + `]}}`
	}
	return text + "]}"
}

func match(protocol, field, right string) string {
	return fmt.Sprintf(`{"match":{"op":"==","left":{"payload":{"protocol":%q,"field":%q}},"right":%s}}`, protocol, field, right)
}

func TestFirewall(t *testing.T) {
	const accept, drop, jump = `{"accept":null}`, `{"counter":{"packets":0}},{"drop":null}`, `{"jump":{"target":"x"}}`
	const state = `{"match":{"op":"in","left":{"ct":{"key":"state"}},"right":["established","related"]}}`
	const loopback = `{"match":{"op":"==","left":{"meta":{"key":"iif"}},"right":"lo"}}`
	p := packet{device: "eth1", from: netip.MustParseAddr("10.0.0.2"), to: netip.MustParseAddr("10.0.0.1"), port: 5405}
	for fact, tc := range map[string]struct {
		rules string
		drops bool
	}{
		"nothing":                              {`{"nftables":[{"metainfo":{}}]}`, false},
		"the policy accepts":                   {rules("accept"), false},
		"the policy drops":                     {rules("drop"), true},
		"others alone are let in":              {rules("drop", accept, match("tcp", "dport", `{"set":[22,80]}`), accept, loopback, accept, match("udp", "dport", "53")), true},
		"the port is let in":                   {rules("drop", accept, match("udp", "dport", `{"set":[53,{"range":[5404,5406]}]}`)), false},
		"the node is let in":                   {rules("drop", accept, match("ip", "saddr", `{"prefix":{"addr":"10.0.0.0","len":8}}`)), false},
		"another node is let in":               {rules("drop", accept, match("ip", "saddr", `"10.0.0.3"`)), true},
		"answers are let in, and all are":      {rules("drop", accept, state), false},
		"a set may have it":                    {rules("drop", accept, match("udp", "dport", `"@ports"`)), false},
		"what is not known may let it in":      {rules("drop", accept, `{"xt":{"type":"match","name":"multiport"}}`), false},
		"the port is dropped":                  {rules("accept", drop, match("udp", "dport", "5405")), true},
		"the port is dropped sometimes":        {rules("accept", drop, `{"limit":{"rate":5}},`+match("udp", "dport", "5405")), false},
		"the node is rejected":                 {rules("accept", `{"reject":{"type":"icmp"}}`, match("ip", "saddr", `{"set":["10.0.0.2"]}`)), true},
		"it is let in before":                  {rules("accept", accept, match("udp", "dport", "5405"), drop, ""), false},
		"another chain drops it":               {rules("accept", jump, `{"match":{"op":"==","left":{"meta":{"key":"l4proto"}},"right":"udp"}}`), true},
		"another chain drops others":           {rules("accept", jump, match("tcp", "dport", "5405")), false},
		"all but the port are dropped":         {rules("accept", drop, strings.Replace(match("udp", "dport", "5405"), "==", "!=", 1)), false},
		"it returns to a policy that drops it": {rules("drop", `{"return":null}`, "", accept, ""), true},
	} {
		all, err := parseRules(tc.rules)
		if err != nil {
			t.Errorf("%s: %v\n%s", fact, err, tc.rules)
			continue
		}
		if got := all.drops(p); (got != "") != tc.drops {
			t.Errorf("%s: drops = %q; want one: %v", fact, got, tc.drops)
		}
	}
}

// The way in is opened by what writes the rules, so that it outlives a boot.
func TestOpenFirewall(t *testing.T) {
	for name, c := range map[string]struct{ chain, ufw, want string }{
		"firewalld": {"inet firewalld filter_INPUT", "", "firewall-cmd --permanent --add-port=5405/udp; firewall-cmd --reload"},
		"ufw":       {"ip filter INPUT", "ENABLED=yes\n", "ufw allow proto udp from 10.0.0.2 to any port 5405"},
		"ufw, off":  {"ip filter INPUT", "ENABLED=no\n", "nft insert rule ip filter INPUT ip saddr 10.0.0.2 udp dport 5405 accept; editor /etc/nftables.conf # to make the rule persistent"},
	} {
		f := healthy(t)
		f.files["/etc/ufw/ufw.conf"] = c.ufw
		h := host{Host: f.write()}
		if got := h.open(c.chain, netip.MustParseAddr("10.0.0.2"), 5405, "saddr"); got != c.want {
			t.Errorf("%s: %q; want %q", name, got, c.want)
		}
	}
}

// What a node sends first meets the rules for what goes out.
func TestFirewallForWhatGoesOut(t *testing.T) {
	const accept = `{"accept":null}`
	const answers = `{"match":{"op":"in","left":{"ct":{"key":"state"}},"right":["established","related"]}}`
	const all = `{"match":{"op":"in","left":{"ct":{"key":"state"}},"right":["established","related","new"]}}`
	p := packet{device: "eth1", from: netip.MustParseAddr("10.0.0.1"), to: netip.MustParseAddr("10.0.0.2"), port: 5405, first: true}
	for fact, tc := range map[string]struct {
		rules string
		drops bool
	}{
		"all is let out":          {rules("accept"), false},
		"answers are let out":     {rules("drop", accept, answers), true},
		"new connections are too": {rules("drop", accept, all), false},
		"the port is let out":     {rules("drop", accept, answers, accept, match("udp", "dport", "5405")), false},
		"by another interface":    {rules("drop", accept, `{"match":{"op":"==","left":{"meta":{"key":"oifname"}},"right":"eth0"}}`), true},
		"by this interface":       {rules("drop", accept, `{"match":{"op":"==","left":{"meta":{"key":"oifname"}},"right":"eth1"}}`), false},
	} {
		all, err := parseRules(strings.Replace(tc.rules, `"hook":"input"`, `"hook":"output"`, 1))
		if err != nil {
			t.Fatal(err)
		}
		if got := all.drops(p); (got != "") != tc.drops {
			t.Errorf("%s: drops = %q; want one: %v", fact, got, tc.drops)
		}
		if got := all.drops(packet{device: "eth1", from: p.to, to: p.from, port: 5405}); got != "" {
			t.Errorf("%s: %s drops what comes in", fact, got)
		}
	}
}
