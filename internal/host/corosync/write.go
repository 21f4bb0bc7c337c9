package corosync

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"time"

	"fangnetz/internal/sys/atomicfile"
)

// corosyncConf generates corosync.conf for s with the given addresses. As corosync's parser requires, each
// key and each closing brace is on its own line (corosync.conf(5)). hostname is the name of this host.
//
// Nodes without an address are omitted, but their votes still count toward the expected votes. Otherwise this
// membership and another one that contains those nodes could both be quorate.
func (s RingConfig) corosyncConf(at Addresses, hostname, keyFile, logging string) ([]byte, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	if name := s.local().Addresses[0]; !at[name].IsValid() {
		return nil, fmt.Errorf("no address is known for the local node name %q", name)
	}
	l := s.locate(at)
	for link := range l.links {
		for _, n := range l.nodes {
			first := l.nodes[0]
			if a, b := at[first.Addresses[link]], at[n.Addresses[link]]; a.Is6() != b.Is6() {
				return nil, fmt.Errorf("node address %q is %v and %q is %v: use either IPv4 or IPv6 for all nodes", first.Addresses[link], a, n.Addresses[link], b)
			}
		}
	}
	var b sections
	b.totem(s, l, at[l.nodes[0].Addresses[0]].Is6(), keyFile)
	b.quorum(s, len(l.nodes) == len(s.Nodes))
	b.nodelist(s, l, at, hostname)
	b.line("logging {")
	b.WriteString(logging)
	b.line("}")
	return b.Bytes(), nil
}

// sections builds corosync.conf. It has one method for each section.
type sections struct{ bytes.Buffer }

func (b *sections) line(format string, args ...any) { fmt.Fprintf(b, format+"\n", args...) }

// millis writes a duration in milliseconds. It omits a zero duration, so that corosync's default applies.
func (b *sections) millis(key string, d time.Duration) {
	if d > 0 {
		b.line("\t%s: %d", key, d.Milliseconds())
	}
}

func (b *sections) totem(s RingConfig, l located, six bool, keyFile string) {
	transport := s.transport()
	b.line("totem {")
	b.line("\tversion: 2")
	b.line("\tcluster_name: %s", s.Name)
	b.line("\ttransport: %s", transport)
	b.millis("token", s.Token)
	b.line("\ttoken_coefficient: 0") // do not scale the configured token timeout by the node count
	b.millis("consensus", s.consensus())
	if n := s.retransmits(); n > 0 {
		b.line("\ttoken_retransmits_before_loss_const: %d", n)
	}
	for _, o := range s.Totem {
		b.line("\t%s: %d", o.Key, o.Value)
	}
	switch {
	case s.MTU == 0:
	case transport == "knet":
		b.line("\tknet_mtu: %d", s.MTU)
	default:
		b.line("\tnetmtu: %d", s.MTU)
	}
	if s.LinkMode != "" && l.links > 1 {
		b.line("\tlink_mode: %s", s.LinkMode)
	}
	if s.SecAuth {
		b.line("\tcrypto_cipher: aes256")
		b.line("\tcrypto_hash: sha256")
		b.line("\tkeyfile: %s", keyFile)
	}
	if transport == "udp" && six {
		b.line("\tip_version: ipv6")
	}
	for link := range l.links {
		b.link(s, link, six)
	}
	b.line("}")
}

// link writes the interface section of one link.
func (b *sections) link(s RingConfig, link int, six bool) {
	transport := s.transport()
	b.line("\tinterface {")
	b.line("\t\tlinknumber: %d", link)
	switch {
	case transport != "udp":
	case s.Transport == "udpb":
		b.line("\t\tbroadcast: yes")
	default:
		b.line("\t\tmcastaddr: %s", cmp.Or(s.Multicast, multicast(s.ID, six)))
	}
	if transport == "udp" && s.TTL > 0 {
		b.line("\t\tttl: %d", s.TTL)
	}
	port := cmp.Or(s.Port, 5405)
	if link > 0 {
		port = cmp.Or(s.AltPort, port)
	}
	b.line("\t\tmcastport: %d", port)
	if transport == "knet" {
		interval, silence := s.pings()
		b.millis("\tknet_ping_interval", interval)
		b.millis("\tknet_ping_timeout", silence)
	}
	b.line("\t}")
}

// quorum writes the votequorum settings. `whole` is true if the node list includes all nodes.
func (b *sections) quorum(s RingConfig, whole bool) {
	b.line("quorum {")
	b.line("\tprovider: corosync_votequorum")
	switch expected := cmp.Or(s.ExpectedOverride, s.ExpectedVotes); {
	case s.hasDevice():
		b.line("\texpected_votes: %d", max(s.ExpectedVotes, s.votes()+s.Device.Votes))
		b.device(s.Device, s.deviceVotes())
	case s.TwoNode && whole:
		// wait_for_all is disabled below, because two_node would otherwise make votequorum wait for both
		// nodes at startup. With cman, a lone node started and fenced its peer. votequorum accepts
		// two_node only with the two expected votes that it derives from the node list.
		b.line("\ttwo_node: 1")
	case !whole && (s.TwoNode || expected == 0):
		b.line("\texpected_votes: %d", s.votes())
	case expected > 0:
		b.line("\texpected_votes: %d", expected)
	}
	b.line("\twait_for_all: 0")
	b.line("}")
}

func (b *sections) nodelist(s RingConfig, l located, at Addresses, hostname string) {
	b.line("nodelist {")
	for place, n := range l.nodes {
		b.line("\tnode {")
		b.line("\t\tnodeid: %d", n.ID)
		name := s.nodeName(n, hostname)
		b.line("\t\tname: %s", name)
		// Keep the cluster.conf name in an extra key for fence_scsi. That agent accepts any key that ends in
		// "name", and reads the number in the key as the node's index in the list.
		if name != n.Name {
			b.line("\t\talias%d_name: %s", place, n.Name)
		}
		b.line("\t\tquorum_votes: %d", n.Votes)
		for link := range l.links {
			b.line("\t\tring%d_addr: %s", link, at[n.Addresses[link]])
		}
		b.line("\t}")
	}
	b.line("}")
}

// nodeName returns a node's name in corosync.conf. For the local node it prefers the host name, which lets
// corosync identify its own entry directly. Otherwise corosync does a reverse lookup of each local address
// and blocks until the resolver responds.
func (s RingConfig) nodeName(n Node, hostname string) string {
	taken := slices.ContainsFunc(s.Nodes, func(o Node) bool { return o.ID != n.ID && o.Name == hostname })
	if n.ID != s.Local || taken || !isWord(hostname) {
		return n.Name
	}
	return hostname
}

// votes is the sum of all nodes' votes.
func (s RingConfig) votes() (sum int) {
	for _, n := range s.Nodes {
		sum += n.Votes
	}
	return sum
}

// logTo returns the logging section for a corosync daemon that logs to file. logNowhere is the section for
// a corosync that only validates its configuration.
func logTo(file string) string {
	return fmt.Sprintf("\tto_stderr: no\n\tto_syslog: no\n\tto_logfile: yes\n\tlogfile: %s\n\ttimestamp: on\n", file)
}

const logNowhere = "\tto_stderr: yes\n\tto_syslog: no\n\tto_logfile: no\n"

// multicast returns cman's default multicast address for a cluster id (docs/dev/rhcs/cman.md, "Cluster id,
// multicast address, ports, node ids and names").
func multicast(id uint32, six bool) string {
	if six {
		return fmt.Sprintf("ff15::%x", id)
	}
	return fmt.Sprintf("239.192.%d.%d", id>>8&0xff, id%255)
}

// Size limits of the corosync authentication key, in bytes.
const (
	minKey = 128
	maxKey = 4096
)

// authkey returns the corosync authentication key. Without a key file, Fangnetz uses the cluster name as
// the secret, as cman did. That separates two clusters on one network, but does not stop an attacker who
// knows the name. A secret shorter than minKey is stretched: block n of the key is the SHA-256 hash of n
// and the secret.
func (s RingConfig) authkey() ([]byte, error) {
	secret := []byte(s.Name)
	if s.KeyFile != "" {
		var err error
		if secret, err = os.ReadFile(s.KeyFile); err != nil {
			return nil, fmt.Errorf("cannot read the cluster key: %v", err)
		}
		if len(secret) == 0 {
			return nil, fmt.Errorf("cluster key %q is empty", s.KeyFile)
		}
	}
	if len(secret) >= minKey {
		return secret[:min(len(secret), maxKey)], nil
	}
	var key []byte
	for n := uint32(0); len(key) < 2*minKey; n++ {
		sum := sha256.Sum256(append(binary.BigEndian.AppendUint32(nil, n), secret...))
		key = append(key, sum[:]...)
	}
	return key, nil
}

// writeIfChanged atomically replaces the file with data, unless it already has that content. It reports
// whether the content differed.
func writeIfChanged(name string, data []byte, mode os.FileMode) (changed bool, err error) {
	if was, err := os.ReadFile(name); err == nil && bytes.Equal(was, data) {
		return false, nil
	}
	return true, atomicfile.Replace(name, data, mode)
}
