package corosync

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"

	"fangnetz/internal/sys/atomicfile"
)

// KeyError means that configured nodes send packets with a different corosync authentication key. The error
// is returned only if this node's membership has no majority of the votes, or no cluster has used this node's
// key yet. If this node continued, it might be quorate by itself and fence a member of the real cluster.
type KeyError struct {
	Address  netip.Addr // address of one such node
	Outvoted bool       // those nodes hold at least half of all votes, so waiting cannot help
}

func (e *KeyError) Error() string {
	return fmt.Sprintf("%s uses a different corosync authentication key", e.Address)
}

// Key returns the content of corosync's key file.
func (c *Corosync) Key() ([]byte, error) { return os.ReadFile(c.opts.key()) }

func (o Options) stagedKey() string { return o.key() + "-staged" }

// StageKey writes a new key to a staging file, so that LoadKey needs no free space.
func (c *Corosync) StageKey(key []byte) error {
	return atomicfile.Replace(c.opts.stagedKey(), key, 0o600)
}

// LoadKey replaces corosync's key file with the staged key. The next reload activates the key, whichever node
// causes that reload. The file keeps its path, because a running corosync ignores a change of the keyfile
// setting.
func (c *Corosync) LoadKey() error { return os.Rename(c.opts.stagedKey(), c.opts.key()) }

// ReloadKey makes corosync reread its files on every member.
func (c *Corosync) ReloadKey(ctx context.Context) error {
	if err := cfgtool(ctx, "-R"); err != nil {
		return fmt.Errorf("cannot reload corosync: %w", err)
	}
	return c.restoreExpected(ctx, c.ringConfig())
}

// undecipherable matches the error that knet logs for a packet encrypted with a different key.
var undecipherable = regexp.MustCompile(`Unable to decrypt packet from (\S+):\d+ `)

// unread returns the senders of the packets that corosync could not decrypt. It searches corosync's log,
// starting at the given byte offset.
func (o Options) unread(from int64) map[netip.Addr]bool {
	file, err := os.Open(o.LogFile)
	if err != nil {
		return nil
	}
	defer file.Close()
	log, err := io.ReadAll(io.NewSectionReader(file, from, 1<<20))
	if err != nil { // an unreadable log yields no senders, like a full or rotated one
		return nil
	}
	senders := map[netip.Addr]bool{}
	for _, m := range undecipherable.FindAllSubmatch(log, -1) {
		if a, err := netip.ParseAddr(strings.Trim(string(m[1]), "[]")); err == nil {
			senders[a.Unmap()] = true
		}
	}
	return senders
}

// otherKey returns a *KeyError if a node outside this node's membership uses a different key. `nodes` holds
// the status of each configured node, in order. A membership with a majority of the votes is the real
// cluster, so otherKey returns nil in such a membership unless Options.NewKey is set.
func (c *Corosync) otherKey(nodes []peerStatus) *KeyError {
	set, at, senders := c.opts.Ring, c.addresses(), c.opts.unread(c.child.LogOffset)
	var other *KeyError
	inRing, outside := 0, 0
	for i, n := range set.Nodes {
		link := slices.IndexFunc(n.Addresses, func(name string) bool { return senders[at[name]] })
		switch {
		case nodes[i].joined:
			inRing += n.Votes
		case link >= 0:
			outside += n.Votes
			other = &KeyError{Address: at[n.Addresses[link]]}
		}
	}
	if other == nil || 2*inRing > set.votes() && !c.opts.NewKey {
		return nil
	}
	other.Outvoted = 2*outside >= set.votes()
	return other
}
