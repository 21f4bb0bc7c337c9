package conf

import (
	"strings"
	"testing"
)

// What a running ring cannot follow is refused with its attribute, and all else
// is not.
func TestHalts(t *testing.T) {
	const end = " takes effect only when all nodes have been stopped: stop the cluster, copy the file to every node, then start the cluster"
	knet := `<cluster name="a" config_version="1"><cman port="6000" transport="udpu"><multicast addr="239.1.1.1" ttl="4"/><altmulticast port="6001"/></cman>` +
		`<totem token="3000" netmtu="1100" rrp_mode="active"/><clusternodes><clusternode name="n1" nodeid="1"><altname name="b1"/></clusternode>` +
		`<clusternode name="n2" nodeid="2"><altname name="b2"/></clusternode></clusternodes></cluster>`
	udp := strings.NewReplacer(`<altname name="b1"/>`, "", `<altname name="b2"/>`, "", `udpu`, "udp", "<totem ", `<totem secauth="no" `).Replace(knet)
	single := `<cluster name="a" config_version="1"><clusternodes><clusternode name="n1" nodeid="1"/></clusternodes></cluster>`
	pair := `<cluster name="a" config_version="1"><clusternodes><clusternode name="n1" nodeid="1"/><clusternode name="n2" nodeid="2"/></clusternodes></cluster>`
	for fact, tc := range map[string]struct {
		now  string
		edit []string // pairs: from, to
		want string   // without the place; empty: it can be followed
	}{
		"nothing":                            {knet, nil, ""},
		"the transport that is not used":     {knet, []string{"udpu", "udp"}, ""},
		"the multicast that is not":          {knet, []string{"239.1.1.1", "239.1.1.2", `ttl="4"`, ""}, ""},
		"numbers of totem":                   {knet, []string{"3000", "5000", "1100", "1200", "<totem ", `<totem join="70" window_size="60" `}, ""},
		"a node":                             {knet, []string{"</clusternodes>", `<clusternode name="n3" nodeid="3" votes="2"><altname name="b3"/></clusternode></clusternodes>`}, ""},
		"no second network":                  {knet, []string{`<altname name="b1"/>`, "", `<altname name="b2"/>`, ""}, ""},
		"the second network's mode":          {knet, []string{"active", "passive"}, "<totem rrp_mode>: using passive instead of active"},
		"no mode is passive":                 {strings.Replace(knet, "active", "passive", 1), []string{`rrp_mode="passive"`, ""}, ""},
		"the port":                           {knet, []string{`port="6000"`, ""}, "<cman port>: using 5405 instead of 6000"},
		"the port written out":               {pair, []string{"<clusternodes>", `<cman port="5405"/><clusternodes>`}, ""},
		"a port of 0 is the usual one":       {pair, []string{"<clusternodes>", `<cman port="0"/><clusternodes>`}, ""},
		"the second network's port":          {knet, []string{"6001", "6002"}, "<altmulticast port>: using 6002 instead of 6001"},
		"encryption":                         {knet, []string{"<totem ", `<totem secauth="no" `}, "<totem secauth>: using off instead of on"},
		"encryption again":                   {udp, []string{`secauth="no" `, ""}, "<totem secauth>: using on instead of off"},
		"the transport":                      {udp, []string{"udp", "udpu"}, "<cman transport>: using udpu instead of udp"},
		"a second network makes another":     {udp, []string{`nodeid="1">`, `nodeid="1"><altname name="b1"/>`, `nodeid="2">`, `nodeid="2"><altname name="b2"/>`}, "<cman transport>: using knet instead of udp"},
		"the multicast address":              {udp, []string{"239.1.1.1", "239.1.1.2"}, "<multicast addr>: using 239.1.1.2 instead of 239.1.1.1"},
		"the ttl":                            {udp, []string{`ttl="4"`, `ttl="5"`}, "<multicast ttl>: using 5 instead of 4"},
		"the packet size of udp":             {udp, []string{"1100", "1200"}, "<totem netmtu>: using 1200 instead of 1100"},
		"the cluster's id":                   {strings.Replace(udp, ` addr="239.1.1.1"`, "", 1), []string{"<cman ", `<cman cluster_id="258" `}, "<multicast addr>: using 239.192.1.3 instead of 239.192.205.237"},
		"of two elements the first is meant": {strings.Replace(udp, "<altmulticast", "<multicast ttl=\"9\"/><altmulticast", 1), []string{`ttl="4"`, `ttl="5"`}, "<multicast ttl>: using 5 instead of 4"},
		"a node beside the only one":         {single, []string{"</clusternodes>", `<clusternode name="n2" nodeid="2"/></clusternodes>`}, "<clusternodes>: using 2 instead of 1"},
		"one of two nodes":                   {pair, []string{`<clusternode name="n2" nodeid="2"/>`, ""}, ""},
		"a node alone has no ring":           {single, []string{"<clusternodes>", `<cman port="6000"/><totem secauth="no"/><clusternodes>`}, ""},
	} {
		t.Run(fact, func(t *testing.T) {
			now, _ := parse(t, tc.now).Config()
			next := tc.now
			for i := 0; i < len(tc.edit); i += 2 {
				if !strings.Contains(next, tc.edit[i]) {
					t.Fatalf("no %q", tc.edit[i])
				}
				next = strings.Replace(next, tc.edit[i], tc.edit[i+1], 1)
			}
			faults := parse(t, next).NeedsFullStop(now)
			switch {
			case tc.want == "" && len(faults) > 0:
				t.Errorf("Halts = %v; want none", faults)
			case tc.want != "" && (len(faults) != 1 || faults[0].Message != tc.want+end || faults[0].Line != 1 || faults.Pushable()):
				t.Errorf("Halts = %v; want %q", faults, tc.want+end)
			}
		})
	}
}
