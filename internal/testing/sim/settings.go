package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// settings are what cluster.conf says.
type settings struct {
	version  int
	nodes    cluster.NodeIDs
	twoNode  bool
	waits    bool     // with two_node: stale_state is wait, and not warn
	implied  bool     // with waits: the file has no stale_state
	device   string   // one of quorumDevices and witnessDevices; empty: none
	weighted bool     // node 1 has two votes
	expected int      // <cman expected_votes>; 0: not given
	delay    int      // post_fail_delay, seconds
	quick    bool     // the ring loses a node within some 4 s, and a node alone has stopped within 20
	fencing  []string // device of each fence method, in order, see devices; none: no <fence> is written
	services []service
	agents   string   // names of those that are <service>s, not machines
	domains  []string // <failoverdomain>
	limits   string   // attributes of <rm>

	file string       // the text that was given; empty if the fields above produce it
	conf *conf.Config // the same, as read; nil: it was not
}

// devices are the kinds of fence devices: two power switches, the storage's
// fabric, and the node's own watchdog.
var devices = []string{"power", "spare", "fabric", "watchdog"}

type service struct {
	name      string
	autostart bool
	attrs     string // further ones
}

func randomSettings(r *rand.Rand) settings {
	set := settings{version: 1}
	nodes := pick(r, 2, 2, 2, 3, 3, 3, 3, 3, 4, 4)
	if r.IntN(40) == 0 {
		nodes = 5 + r.IntN(12)
	}
	for i := range nodes {
		set.nodes = set.nodes.With(cluster.NodeID(i + 1))
	}
	set.twoNode = nodes == 2 && r.IntN(4) > 0
	set.weighted = nodes > 2 && r.IntN(6) == 0
	if r.IntN(3) == 0 {
		set.delay = 1 + r.IntN(6)
	}
	set.quick = true
	if nodes > 2 && r.IntN(5) == 0 { // left over from two nodes, or as it should be
		set.expected = pick(r, 1, 1, 2, nodes)
	}
	if r.IntN(2) == 0 {
		set.fencing = pick(r, []string{"power", "spare"}, []string{"power"}, []string{"fabric"}, []string{"fabric", "power"},
			[]string{"power", "fabric"}, []string{"power", "watchdog"}, []string{"watchdog", "power"})
	}
	if r.IntN(3) == 0 {
		set.domains = append(set.domains, domain(r, nodes, "d1"), domain(r, nodes, "d2"))
	}
	set.limits = ` inquorate_timeout="20"`
	if !slices.Contains(set.fencing, "watchdog") && !slices.Contains(set.fencing, "fabric") && r.IntN(3) > 0 { // machines of a dead cmand run on until it is fenced
		set.limits = ` inquorate_timeout="90"`
	}
	if r.IntN(3) == 0 {
		set.limits += fmt.Sprintf(` max_starts="%d" max_stops="%d" max_migrations="%d"`, 1+r.IntN(2), 1+r.IntN(2), 1+r.IntN(2))
	}
	if policy := pick(r, conf.ShutdownStop, conf.ShutdownMigrate, conf.ShutdownFreeze); policy != conf.ShutdownStop {
		set.limits += fmt.Sprintf(` shutdown_policy="%s" shutdown_timeout="%d"`, policy, 1+r.IntN(60))
	}
	if r.IntN(2) == 0 {
		set.limits += ` remember_state="1"`
	}
	for i := range 1 + r.IntN(3) {
		svc := service{name: allVMs[i], autostart: r.IntN(8) > 0}
		if r.IntN(2) == 0 {
			svc.attrs += fmt.Sprintf(` recovery="%s"`, pick(r, "restart", "relocate", "disable", "restart-disable"))
		}
		if r.IntN(3) == 0 {
			svc.attrs += fmt.Sprintf(` max_restarts="%d" restart_expire_time="%d"`, 1+r.IntN(3), 10+r.IntN(600))
		}
		if len(set.domains) > 0 && r.IntN(2) == 0 {
			svc.attrs += pick(r, ` domain="d1"`, ` domain="d2"`)
		}
		if r.IntN(12) == 0 {
			svc.attrs += ` exclusive="1"`
		}
		if i > 0 && r.IntN(5) == 0 {
			svc.attrs += fmt.Sprintf(` depend="vm:%s"`, allVMs[i-1])
		}
		set.services = append(set.services, svc)
	}
	return set
}

func domain(r *rand.Rand, nodes int, name string) string {
	var b strings.Builder
	fmt.Fprintf(&b, `<failoverdomain name="%s" ordered="%d" restricted="%d" nofailback="%d">`, name, r.IntN(2), r.IntN(2), r.IntN(2))
	for i := range nodes {
		if r.IntN(3) > 0 || i == nodes-1 {
			fmt.Fprintf(&b, `<failoverdomainnode name="node%d" priority="%d"/>`, i+1, 1+r.IntN(3))
		}
	}
	b.WriteString(`</failoverdomain>`)
	return b.String()
}

func (set settings) exclusive() bool {
	return slices.ContainsFunc(set.services, func(s service) bool { return strings.Contains(s.attrs, "exclusive") })
}

func (set settings) votes(id cluster.NodeID) int {
	if set.weighted && id == 1 {
		return 2
	}
	return 1
}

// text is cluster.conf.
func (set settings) text() string {
	if set.file != "" {
		return set.file
	}
	var b strings.Builder
	fmt.Fprintf(&b, `<cluster name="sim" config_version="%d">`+"\n", set.version)
	switch {
	case set.implied:
		b.WriteString(`<cman two_node="1" expected_votes="1"/>` + "\n")
	case set.twoNode && set.waits:
		b.WriteString(`<cman two_node="1" expected_votes="1" stale_state="wait"/>` + "\n")
	case set.twoNode:
		b.WriteString(`<cman two_node="1" expected_votes="1" stale_state="warn"/>` + "\n")
	case set.expected > 0:
		fmt.Fprintf(&b, `<cman expected_votes="%d"/>`+"\n", set.expected)
	}
	if set.device != "" {
		b.WriteString(set.device + "\n")
	}
	if set.quick {
		b.WriteString(`<totem token="1000"/>` + "\n")
	}
	fmt.Fprintf(&b, `<fence_daemon post_fail_delay="%d" post_join_delay="3" override_time="3"/>`+"\n<clusternodes>\n", set.delay)
	for _, id := range set.nodes {
		fmt.Fprintf(&b, `<clusternode name="%s" nodeid="%d" votes="%d"`, nodeName(id), id, set.votes(id))
		if len(set.fencing) == 0 {
			b.WriteString("/>\n")
			continue
		}
		b.WriteString("><fence>")
		for _, d := range set.fencing {
			fmt.Fprintf(&b, `<method name="%s"><device name="%s"/></method>`, d, d)
		}
		b.WriteString("</fence>")
		if slices.Contains(set.fencing, "fabric") {
			b.WriteString(`<unfence><device name="fabric" action="on"/></unfence>`)
		}
		b.WriteString("</clusternode>\n")
	}
	b.WriteString("</clusternodes>\n")
	if len(set.fencing) > 0 {
		b.WriteString("<fencedevices>")
		for _, d := range devices {
			fmt.Fprintf(&b, `<fencedevice name="%s" agent="fence_%s"/>`, d, d)
		}
		b.WriteString("</fencedevices>\n")
	}
	fmt.Fprintf(&b, "<rm%s>\n", set.limits)
	if len(set.domains) > 0 {
		fmt.Fprintf(&b, "<failoverdomains>%s</failoverdomains>\n", strings.Join(set.domains, "\n"))
	}
	for _, s := range set.services {
		auto := ""
		if !s.autostart {
			auto = ` autostart="0"`
		}
		element, _, _ := strings.Cut(set.full(s.name), ":")
		attrs, on, depends := strings.Cut(s.attrs, `depend="vm:`)
		if depends {
			attrs += `depend="` + set.full(on[:1]) + on[1:]
		}
		fmt.Fprintf(&b, "<%s name=%q%s%s/>\n", element, s.name, auto, attrs)
	}
	b.WriteString("</rm>\n</cluster>\n")
	return b.String()
}

// readSettings reads what the simulated hosts and the checks must know of a cluster.conf.
func readSettings(text string) (settings, error) {
	doc, err := conf.Parse("cluster.conf", []byte(text))
	if err != nil {
		return settings{}, err
	}
	c, _ := doc.Config()
	set := settings{version: c.Version, twoNode: c.TwoNode, waits: c.TwoNode && c.WaitsIfStale(), delay: int(c.FenceDaemon.PostFailDelay.Seconds()), quick: c.Totem.Token == time.Second, conf: c}
	set.implied = c.TwoNode && c.StaleState == ""
	for _, svc := range c.Services {
		if svc.Type == "service" {
			set.agents += svc.Name
		}
	}
	for _, device := range slices.Concat(quorumDevices, witnessDevices) {
		if strings.Contains(text, device) {
			set.device = device
		}
	}
	switch {
	case set.device != "":
	case c.HasWitness():
		set.device = witnessDevices[0]
	case c.QuorumDisk != nil:
		set.device = quorumDevices[0]
	case c.Arbiter != nil:
		set.device = quorumDevices[1]
	}
	text = asVMs.Replace(text)
	if !c.TwoNode {
		set.expected = c.ExpectedVotes
	}
	if len(c.Nodes) > 0 {
		set.fencing = fencingOf(c, c.Nodes[0])
	}
	for _, n := range c.Nodes {
		set.nodes = set.nodes.With(n.ID)
		set.weighted = set.weighted || n.Votes == 2
	}
	_, set.limits, _ = strings.Cut(text, "<rm")
	set.limits, _, _ = strings.Cut(set.limits, ">")
	_, inner, _ := strings.Cut(text, "<failoverdomains>")
	inner, _, more := strings.Cut(inner, "</failoverdomains>\n")
	if more {
		set.domains = strings.Split(inner, "\n")
	}
	for _, svc := range c.Services {
		_, attrs, _ := strings.Cut(text, `<vm name="`+svc.Name+`"`)
		attrs, _, _ = strings.Cut(attrs, "/>")
		set.services = append(set.services, service{name: svc.Name, autostart: svc.Autostart, attrs: strings.TrimPrefix(attrs, ` autostart="0"`)})
	}
	return set, nil
}

// settings reads a cluster.conf once.
func (s *Sim) settings(text string) settings {
	set, ok := s.read[text]
	if !ok {
		set, _ = readSettings(text) // valid: written by this package
		s.read[text] = set
	}
	return set
}

// versionOf is what text says, which settings has written.
func versionOf(text string) int {
	_, after, _ := strings.Cut(text, `config_version="`)
	number, _, _ := strings.Cut(after, `"`)
	n, _ := strconv.Atoi(number)
	return n
}
