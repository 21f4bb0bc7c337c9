package doctor

import (
	"context"
	"os/exec"
	"strings"
	"testing"

	"fangnetz/internal/host/readiness"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

// The rules pass through the real iptables and nft, in a network namespace of their own.
func TestFirewallThatDropsBridgedTraffic(t *testing.T) {
	prereq.System(t)
	prereq.Programs(t, "iptables", "nft")
	const (
		forAll, forOne = "/proc/sys/net/bridge/bridge-nf-call-iptables", "/sys/class/net/br0/bridge/nf_call_iptables"
		forward        = "iptables -A FORWARD "
		docker         = "iptables -P FORWARD DROP; iptables -N DOCKER-USER; iptables -A DOCKER-USER -j RETURN; " + forward + "-j DOCKER-USER; " +
			forward + "-o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT; " + forward + "-i docker0 ! -o docker0 -j ACCEPT; "
		native = "nft 'add table inet t; add chain inet t f { type filter hook forward priority 0; policy drop; }; add rule inet t f ct state established accept'; "
	)
	examine := func(rules, bridge string, files map[string]string) []cluster.Finding {
		out, err := exec.Command("unshare", "--net", "sh", "-ec", rules+"\nnft -j list ruleset").Output()
		if err != nil {
			t.Fatalf("%s: %v", rules, err)
		}
		f := healthy(t)
		f.outputs["nft"] = string(out)
		for name, text := range files {
			f.files[name] = text
		}
		f.host.Readiness = func(context.Context, readiness.Request) readiness.Report {
			return readiness.Report{Uses: map[string][]readiness.Target{"vm:vm1": {{Need: cluster.Need{Kind: cluster.NeedUplink, Name: bridge}}}}}
		}
		return ofCheck(Examine(t.Context(), f.write()), "firewall")
	}
	filtered := map[string]string{forAll: "1", forOne: "0"}
	for what, tc := range map[string]struct {
		rules, bridge string
		files         map[string]string
		warns         bool
	}{
		"Docker":                    {docker, "br0", filtered, true},
		"nftables":                  {native, "br0", filtered, true},
		"only ping passes":          {docker + forward + "-p icmp -j ACCEPT; ", "br0", filtered, true},
		"one bridge is filtered":    {docker, "br0", map[string]string{forAll: "0", forOne: "1"}, true},
		"no bridge is filtered":     {docker, "br0", map[string]string{forAll: "0", forOne: "0"}, false},
		"no br_netfilter":           {docker, "br0", map[string]string{forOne: "0"}, false},
		"the VM uses macvtap":       {docker, "eth1", filtered, false},
		"the policy accepts":        {docker + "iptables -P FORWARD ACCEPT", "br0", filtered, false},
		"bridged traffic passes":    {docker + forward + "-m physdev --physdev-is-bridged -j ACCEPT", "br0", filtered, false},
		"the guests' subnet passes": {docker + "iptables -I DOCKER-USER -s 192.0.2.0/24 -j ACCEPT", "br0", filtered, false},
	} {
		got := examine(tc.rules, tc.bridge, tc.files)
		if warns := len(got) == 1 && got[0].Severity == cluster.FoundWarning && strings.Contains(got[0].Text, "bridge br0"); warns != tc.warns || !warns && len(got) > 0 {
			t.Errorf("%s: %+v; want a warning: %v", what, got, tc.warns)
		} else if warns {
			if left := examine(tc.rules+got[0].Command, tc.bridge, tc.files); len(left) > 0 {
				t.Errorf("%s: after %s: %+v", what, got[0].Command, left)
			}
		}
	}
}
