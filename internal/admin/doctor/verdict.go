package doctor

import (
	"encoding/json"
	"net/netip"
	"slices"
)

// packet describes a UDP packet of corosync, or a bridged packet of a guest.
type packet struct {
	device   string // the input or output interface
	from, to netip.Addr
	port     int
	first    bool // true if outgoing (conntrack state "new"); false if incoming (state unknown)
	// bridged is set for the first packet of an IPv4 TCP connection. Its addresses and ports are unknown, and `device`
	// is both of its interfaces.
	bridged bool
}

func (p packet) hook() string {
	switch {
	case p.bridged:
		return "forward"
	case p.first:
		return "output"
	}
	return "input"
}

// outcome is the set of possible firewall verdicts for a packet. It is a set because this package cannot
// evaluate every rule.
type outcome int

const (
	passes  outcome = 1 << iota // no rule gave a verdict
	accepts                     // a rule accepts the packet
	drops                       // a rule drops or rejects the packet
)

// maxJumps is the kernel's limit on nested chain jumps.
const maxJumps = 16

// drops returns the name of a chain that is certain to drop the packet, or "" if there is none.
func (r ruleset) drops(p packet) string {
	family := "ip"
	if p.from.Is6() {
		family = "ip6"
	}
	for _, c := range r {
		if c.Hook != p.hook() || c.Family != family && c.Family != "inet" {
			continue
		}
		end := r.through(c, p, 0)
		if end&passes != 0 && c.Policy == "drop" {
			end = end&^passes | drops
		}
		if end == drops {
			return c.String()
		}
	}
	return ""
}

// through returns the possible outcomes for the packet in chain c.
func (r ruleset) through(c *chain, p packet, depth int) outcome {
	var end outcome
	for _, rule := range c.rules {
		fits, out := yes, passes
		for _, s := range rule {
			for word, given := range s {
				switch word {
				case "match":
					fits = min(fits, p.match(given))
				case "counter", "log", "comment", "notrack":
				case "accept":
					out = accepts
				case "drop", "reject":
					out = drops
				case "return":
					switch fits {
					case yes:
						return end | passes
					case maybe:
						end |= passes
					}
				case "jump", "goto":
					out = r.jump(c, given, p, depth)
					if word == "goto" && out&passes != 0 && fits != no {
						out = passes | accepts // goto does not return: the policy or a calling chain decides
					}
				default:
					// Other statements, such as limit, vmap and xt, are not evaluated and might accept the
					// packet.
					fits, out = min(fits, maybe), out|accepts
				}
			}
		}
		switch fits {
		case no:
		case maybe:
			end |= out &^ passes
		case yes:
			end |= out &^ passes
			if out&passes == 0 {
				return end
			}
		}
	}
	return end | passes
}

func (r ruleset) jump(from *chain, given json.RawMessage, p packet, depth int) outcome {
	var to struct {
		Target string `json:"target"`
	}
	if json.Unmarshal(given, &to) == nil && depth < maxJumps {
		if c := r.chain(from.Family, from.Table, to.Target); c != nil {
			return r.through(c, p, depth+1)
		}
	}
	return passes | accepts | drops
}

// answer is the three-valued result of a condition.
type answer int

const (
	no answer = iota
	maybe
	yes
)

// match evaluates one condition of a rule.
func (p packet) match(given json.RawMessage) answer {
	var m struct {
		Op   string `json:"op"`
		Left struct {
			Meta    struct{ Key string }
			CT      struct{ Key string } // connection tracking
			Payload struct{ Protocol, Field string }
		} `json:"left"`
		Right any `json:"right"`
	}
	if json.Unmarshal(given, &m) != nil {
		return maybe
	}
	var mine any
	protocol, key := "udp", m.Left.Meta.Key
	if p.bridged {
		protocol = "tcp"
	}
	input, output := key == "iif" || key == "iifname", key == "oif" || key == "oifname"
	switch on := m.Left.Payload; {
	case m.Left.Meta.Key == "l4proto", on.Protocol == "ip" && on.Field == "protocol", on.Protocol == "ip6" && on.Field == "nexthdr":
		mine = protocol
	case input && p.hook() != "output", output && p.hook() != "input":
		mine = p.device
	case p.hook() != "input" && m.Left.CT.Key == "state":
		mine = "new"
	case on.Protocol != protocol && slices.Contains([]string{"udp", "tcp", "icmp", "icmpv6", "sctp", "dccp"}, on.Protocol):
		return no
	case p.bridged:
		return maybe
	case on.Protocol == "udp" && on.Field == "dport", on.Protocol == "th" && on.Field == "dport":
		mine = float64(p.port)
	case (on.Protocol == "ip" || on.Protocol == "ip6") && on.Field == "saddr":
		mine = p.from
	case (on.Protocol == "ip" || on.Protocol == "ip6") && on.Field == "daddr":
		mine = p.to
	default:
		return maybe
	}
	found := equal(mine, m.Right)
	switch m.Op {
	case "==", "in":
		return found
	case "!=":
		return yes - found
	}
	return maybe
}

// equal compares a packet's value with an nft expression: a single value, a set, a range or a prefix.
func equal(mine, right any) answer {
	switch right := right.(type) {
	case float64:
		if n, ok := mine.(float64); ok {
			return truth(n == right)
		}
	case string:
		return text(mine, right)
	case []any:
		found := no
		for _, one := range right {
			found = max(found, equal(mine, one))
		}
		return found
	case map[string]any:
		if set, ok := right["set"].([]any); ok {
			return equal(mine, set)
		}
		if r, ok := right["range"].([]any); ok && len(r) == 2 {
			n, ok1 := mine.(float64)
			from, ok2 := r[0].(float64)
			to, ok3 := r[1].(float64)
			if ok1 && ok2 && ok3 {
				return truth(from <= n && n <= to)
			}
		}
		if prefix, ok := right["prefix"].(map[string]any); ok {
			address, _ := prefix["addr"].(string)
			bits, _ := prefix["len"].(float64)
			a, err := netip.ParseAddr(address)
			if ip, ok := mine.(netip.Addr); ok && err == nil {
				return truth(netip.PrefixFrom(a, int(bits)).Contains(ip))
			}
		}
	}
	return maybe
}

func text(mine any, right string) answer {
	if right == "" || right[0] == '@' || right[len(right)-1] == '*' {
		return maybe // named sets and wildcard patterns are not evaluated
	}
	switch mine := mine.(type) {
	case string:
		return truth(mine == right)
	case netip.Addr:
		if a, err := netip.ParseAddr(right); err == nil {
			return truth(mine == a)
		}
	}
	return maybe
}

func truth(b bool) answer {
	if b {
		return yes
	}
	return no
}
