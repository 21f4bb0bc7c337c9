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

// KeyError says that nodes of the list are heard, and that what they send cannot be
// read: their key of the ring is another one, and this node's ring has no majority of
// the votes. A node that continued alone might be quorate, and fence a member of the true
// cluster.
type KeyError struct {
	Address  netip.Addr // of one of them
	Outvoted bool       // by their votes, whichever nodes are still to come
}

func (e *KeyError) Error() string {
	return fmt.Sprintf("%s uses a different corosync authentication key", e.Address)
}

// Key returns the content of corosync's key file.
func (c *Corosync) Key() ([]byte, error) { return os.ReadFile(c.opts.key()) }

func (o Options) stagedKey() string { return o.key() + "-staged" }

// StageKey prepares a key, so that LoadKey needs no free space.
func (c *Corosync) StageKey(key []byte) error {
	return atomicfile.Replace(c.opts.stagedKey(), key, 0o600)
}

// LoadKey replaces corosync's key file with the staged key. The next reload activates it,
// whichever node causes that reload. The path must not change: corosync ignores a new keyfile.
func (c *Corosync) LoadKey() error { return os.Rename(c.opts.stagedKey(), c.opts.key()) }

// ReloadKey has every corosync of the membership read its files again.
func (c *Corosync) ReloadKey(ctx context.Context) error {
	if err := cfgtool(ctx, "-R"); err != nil {
		return fmt.Errorf("cannot reload corosync: %w", err)
	}
	return c.restoreExpected(ctx, c.ringConfig())
}

// undecipherable is what knet says, as an error, of a packet that was not made
// with its key.
var undecipherable = regexp.MustCompile(`Unable to decrypt packet from (\S+):\d+ `)

// unread are the addresses whose packets corosync could not read, by what it has
// logged from an offset on.
func (o Options) unread(from int64) map[netip.Addr]bool {
	file, err := os.Open(o.LogFile)
	if err != nil {
		return nil
	}
	defer file.Close()
	log, err := io.ReadAll(io.NewSectionReader(file, from, 1<<20))
	if err != nil { // no node is named; nor when the log is full or was rotated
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

// otherKey is the error when nodes outside this node's ring have another key; nodes are
// those of the list. A ring with a majority of the votes is the true cluster, whatever
// the others have, unless its key is a new one.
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
