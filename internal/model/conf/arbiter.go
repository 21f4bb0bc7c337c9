package conf

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/beevik/etree"
)

// Arbiter is <arbiter>: a corosync-qnetd server that votes for one partition.
type Arbiter struct {
	Host       string
	Port       int
	Algorithm  string // ffsplit or lms
	TieBreaker string // lowest, highest or a node ID
	TLS        bool
	Votes      int
	Timeout    time.Duration // quorum.device.timeout of corosync.conf
}

var arbiterRule = Rule{Element: "arbiter", In: "cluster", Meaning: "A network arbiter: a host outside the cluster that runs corosync-qnetd and votes for one side of a split. " +
	"Every node needs one vote and the corosync-qdevice package. It cannot be combined with two_node or quorumd.",
	Attrs: []Attribute{
		{"host", Text, "", "", "Host name or address of the arbiter. Required.", Extension},
		{"port", Number, "TCP port", "5403", "Port of corosync-qnetd.", Extension},
		{"algorithm", "ffsplit|lms", "", "ffsplit", "With ffsplit the arbiter has one vote, and half of the nodes can keep quorum. " +
			"With lms it has one vote less than all nodes together: a single node can keep quorum, but all nodes are needed while the arbiter is down.", Extension},
		{"tie_breaker", Text, "", "lowest", "Which of two equal partitions wins: the one with the lowest or highest node ID, or with the node of this name.", Extension},
		{"tls", YesNo, "", "yes", "Require TLS with certificates on both sides. cmand arbiter-setup creates them.", Extension},
	}}

// minArbiterTimeout is the lowest Arbiter.Timeout. The heartbeat interval that results from it is one second,
// the shortest that corosync-qnetd accepts.
const minArbiterTimeout = 1250 * time.Millisecond

// ValidHost reports whether text is a host name or an IP address.
func ValidHost(text string) bool {
	if a, err := netip.ParseAddr(text); err == nil {
		return a.Zone() == ""
	}
	return regexp.MustCompile(`^\w[\w.-]{0,252}$`).MatchString(text)
}

// arbiter reads <arbiter>.
func (r *reader) arbiter(root *etree.Element, c *Config) {
	e := r.one(root, "arbiter")
	if e == nil {
		return
	}
	// corosync-qnetd drops an unreachable node after 1.2 times Timeout, which is before the token expires.
	a := &Arbiter{Port: 5403, Algorithm: "ffsplit", TieBreaker: "lowest", TLS: true, Votes: 1, Timeout: max(c.Totem.Token*3/4, minArbiterTimeout)}
	r.text(e, "host", &a.Host)
	r.number(e, "port", &a.Port)
	r.text(e, "algorithm", &a.Algorithm)
	r.text(e, "tie_breaker", &a.TieBreaker)
	if tls, _ := attr(e, "tls"); slices.Contains([]string{"no", "off", "false", "0"}, strings.ToLower(tls)) {
		a.TLS = false // Only an explicit false value disables TLS; a misspelled value must not.
	}
	if a.Algorithm == "lms" {
		a.Votes = len(c.Nodes) - 1
	}
	favored := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.Name == a.TieBreaker })
	if favored >= 0 {
		a.TieBreaker = c.Nodes[favored].ID.String()
	}
	cman := root.SelectElement("cman")
	switch total := len(c.Nodes) + a.Votes; {
	case !ValidHost(a.Host):
		r.refuse(e, "host", "arbiter host %q is invalid: expected a host name or an IP address", a.Host)
	case slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Name == a.Host }):
		r.refuse(e, "host", "arbiter host %q is a cluster node, and both votes would fail together: use a host outside the cluster", a.Host)
	case a.Port < 1 || a.Port > 65535:
		r.refuse(e, "port", "arbiter port %d is out of range: expected 1 to 65535", a.Port)
	case a.Algorithm != "ffsplit" && a.Algorithm != "lms":
		r.refuse(e, "algorithm", "unknown arbiter algorithm %q: expected ffsplit or lms", a.Algorithm)
	case favored < 0 && a.TieBreaker != "lowest" && a.TieBreaker != "highest":
		r.refuse(e, "tie_breaker", "unknown tie_breaker %q: expected lowest, highest or the name of a clusternode", a.TieBreaker)
	case c.QuorumDisk != nil:
		r.refuse(e, "", "a cluster can have only one quorum device: remove arbiter or quorumd")
	case c.TwoNode:
		r.refuse(cman, "two_node", "two_node cannot be combined with an arbiter: remove two_node and expected_votes")
	case len(c.Nodes) < 2 || slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Votes != 1 }):
		r.refuse(e, "", "an arbiter requires at least two nodes with one vote each")
	case c.ExpectedVotes > 0 && c.ExpectedVotes != total:
		r.refuse(cman, "expected_votes", "expected_votes %d differs from the %d votes of the nodes and the arbiter: remove the attribute", c.ExpectedVotes, total)
	default:
		c.Arbiter = a
		if total%2 == 0 {
			r.warn(e, "algorithm", "with %d nodes, the arbiter's single vote lets the cluster survive no additional failure; remove the arbiter or use algorithm lms", len(c.Nodes))
		}
	}
}

// arbiterSummary describes <arbiter> for Diff.
func arbiterSummary(a *Arbiter) []summary {
	if a == nil {
		return nil
	}
	return []summary{{subject: "arbiter", properties: []property{{key: "host", value: a.Host}, {key: "port", value: count(a.Port)},
		{key: "algorithm", value: a.Algorithm}, {key: "tie_breaker", value: a.TieBreaker}, {key: "tls", value: yes(a.TLS)}}}}
}
