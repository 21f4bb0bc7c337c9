package conf

import (
	"strconv"
	"time"

	"github.com/beevik/etree"

	"fangnetz/internal/model/timing"
)

// totemNumber describes a numeric <totem> attribute that corosync 3 also supports (corosync.conf(5)).
type totemNumber struct {
	key         string
	least, most int
	own         int // the default; 0 if corosync computes it, or if the default is 0
}

// totemNumbers lists the numeric attributes that have no field in Totem. corosync does not start with a value
// below an attribute's minimum, and some values above its maximum make corosync exit or hang.
var totemNumbers = []totemNumber{
	{"token_retransmits_before_loss_const", 1, 1000, 10}, // the default differs from that of RHCS; see corosync.RingConfig.retransmits
	{"token_retransmit", minTimeout, maxTimeout, 0},
	{"hold", 1, maxTimeout, 0},
	{"join", minTimeout, maxTimeout, 50},
	{"send_join", 0, 10000, 0},
	{"merge", minTimeout, maxTimeout, 200},
	{"downcheck", minTimeout, maxTimeout, 1000},
	{"fail_recv_const", 1, 1000000, 2500},
	{"seqno_unchanged_const", 1, 1000000, 30},
	{"heartbeat_failures_allowed", 0, 1000, 0},
	{"max_network_delay", minTimeout, maxTimeout, 50},
	{"window_size", 1, 1000, 50},
	{"max_messages", 1, 1000, 17},
	{"miss_count_const", 1, 1000000, 5},
}

// Limits of corosync's timeouts, in milliseconds. corosync refuses to start with a timeout below 30, and
// cannot divide a token timeout below 150 into four retransmit intervals.
const (
	minTimeout = 30
	maxTimeout = 3600 * 1000
	minToken   = 150
)

// Limits of netmtu, in bytes. Every IPv4 network supports 576.
const (
	minMTU = 576
	maxMTU = 65535
)

// totem reads <totem> (docs/dev/rhcs/cluster.conf.md, "totem"). Values that would prevent corosync from
// starting are ignored with a warning.
func (r *reader) totem(e *etree.Element, c *Config) {
	t := &c.Totem
	r.ticks(e, "token", time.Millisecond, minToken, &t.Token)
	r.ticks(e, "consensus", time.Millisecond, minTimeout, &t.Consensus)
	r.secAuth(e, t)
	if c.KeyFile == "" {
		r.text(e, "keyfile", &c.KeyFile)
	}
	if n, ok := r.within(e, "netmtu", minMTU, maxMTU); ok {
		t.NetMTU = n
	}
	switch mode, ok := attr(e, "rrp_mode"); {
	case mode == "passive", mode == "active":
		t.RRPMode = mode
	case ok && mode != "none":
		r.ignore(e, "rrp_mode", "rrp_mode %q is ignored: expected none, passive or active", mode)
	}
	for _, number := range totemNumbers {
		n, ok := r.within(e, number.key, number.least, number.most)
		switch ms := int(t.Token / time.Millisecond); {
		case !ok || n == number.own:
			continue
		case number.key == "token_retransmits_before_loss_const" && ms*5 < minTimeout*(5*n+1):
			r.ignore(e, number.key, "%s %d is ignored: a token of %d ms allows at most %d retransmits, %d ms apart", number.key, n, ms, (ms*5/minTimeout-1)/5, minTimeout)
			continue
		case number.key == "token_retransmit" && n >= ms, number.key == "hold" && n >= ms:
			r.ignore(e, number.key, "%s %d is ignored: expected less than the token, %d", number.key, n, ms)
			continue
		}
		t.Extra = append(t.Extra, Attr{number.key, strconv.Itoa(n)})
	}
}

// secAuth reads secauth. RHCS treated an unknown value as on, but Fangnetz 0.2.0 treats it as off. Nodes that
// disagree cannot communicate, so this release also treats an unknown value as off, and refuses an update
// that introduces one.
func (r *reader) secAuth(e *etree.Element, t *Totem) {
	v, given := attr(e, "secauth")
	if !given {
		return
	}
	on, known := Bool(v)
	switch t.SecAuth = on; {
	case !known:
		r.fault(Unpushable, e, "secauth", `secauth %q leaves cluster traffic unencrypted, unlike in RHCS: expected "on" or "off"; a cluster that runs with this value needs "off" until all nodes are stopped`, v)
	case !on && v != "off":
		r.warn(e, "secauth", `secauth %q turns encryption off, although in RHCS only "off" did; write "on" or "off"`, v)
	}
}

// agreement ensures that the join timeout does not exceed consensus, because corosync would not start. It
// drops the offending setting with a warning.
func (r *reader) agreement(e *etree.Element, c *Config) {
	t := &c.Totem
	join, at := 50, -1
	for i, a := range t.Extra {
		if a.Key == "join" {
			join, at = atoi(a.Value), i
		}
	}
	if given := int(t.Consensus / time.Millisecond); given > 0 && join > given {
		r.ignore(e, "consensus", "consensus %d is ignored: expected at least join, %d", given, join)
		t.Consensus = 0
	}
	consensus := timing.DefaultConsensus(t.Token, len(c.Nodes))
	if most := int(consensus / time.Millisecond); t.Consensus == 0 && join > most && at >= 0 {
		r.ignore(e, "join", "join %d is ignored: expected at most %d, unless consensus is raised to match", join, most)
		t.Extra = append(t.Extra[:at:at], t.Extra[at+1:]...)
	}
}

// within reads a number in the range [least, most] and reports whether the attribute has such a value. Any
// other value is ignored with a warning.
func (r *reader) within(e *etree.Element, key string, least, most int) (int, bool) {
	v, ok := attr(e, key)
	if !ok {
		return 0, false
	}
	if n := atoi(v); isNumber(v) && n >= least && n <= most {
		return n, true
	}
	r.ignore(e, key, "%s %q is ignored: expected a number from %d to %d", key, v, least, most)
	return 0, false
}

// port reads a UDP port number.
func (r *reader) port(e *etree.Element, key string, to *int) {
	if n, ok := r.within(e, key, 1, 65535); ok {
		*to = n
	}
}
