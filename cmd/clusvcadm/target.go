package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
)

// target returns the member that q names. A case-insensitive exact match is preferred, and is returned
// with the name as the user typed it. Otherwise the member with the longest common prefix is chosen, and that
// choice is printed. The second result is false for a tie, no match or the quorum device
// (docs/dev/rhcs/clusvcadm.md, "Member names").
//
// The options that RHCS lacks also accept a result of findHost, without a message. Apart from that, --drain and
// --undrain accept only a prefix of the name.
func (c *command) target(st cluster.Status, q options) (cluster.Member, bool) {
	members, name := st.Members, *q.target
	for _, m := range members {
		if m.ID != 0 && strings.EqualFold(m.Name, name) {
			m.Name = name
			return m, true
		}
	}
	host, err := findHost(st, name)
	if err == nil && (q.whole() || q.worded) {
		return host, true
	}
	var best cluster.Member
	longest, second := 0, 0
	for _, m := range members {
		if n := shared(m.Name, name); n > 0 && n >= longest {
			best, longest, second = m, n, longest
		}
	}
	isPrefix := longest == len(name)
	if q.whole() && !isPrefix {
		if severalFit := !errors.As(err, new(cluster.UnknownNode)); severalFit {
			longest, second = len(name), len(name)
		} else if longest != second {
			longest = 0
		}
	}
	if accepted := isPrefix && longest > second; !accepted || !q.whole() && !q.worded {
		fmt.Fprintf(c.stdout, "'%s' not in membership list\n", name)
	}
	switch {
	case longest == 0:
		fmt.Fprintf(c.stdout, "No matches for '%s' found\n", name)
		return best, false
	case longest == second:
		fmt.Fprintf(c.stdout, "More than one possible match for '%s' found\n", name)
		return best, false
	}
	fmt.Fprintf(c.stdout, "Closest match: '%s'\n", best.Name)
	return best, best.ID != 0
}

// findHost returns the node that a node name or host name means. This host's own name means the local node if it
// resembles no node's name.
func findHost(st cluster.Status, name string) (cluster.Member, error) {
	m, err := st.FindHost(name)
	if errors.As(err, new(cluster.UnknownNode)) && isOwnName(name) {
		if local, err := st.FindNode(st.NodeName(st.Local, "")); err == nil {
			return local, nil
		}
	}
	return m, err
}

// isOwnName reports whether name is the output of hostname or hostname -s.
func isOwnName(name string) bool {
	own, err := os.Hostname()
	short, _, _ := strings.Cut(own, ".")
	return err == nil && name != "" && (strings.EqualFold(name, own) || strings.EqualFold(name, short))
}

// shared returns the length of the common prefix of a and b, in bytes.
func shared(a, b string) int {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// migrationTarget returns the node that the manager chooses for a migration.
func (c *command) migrationTarget(ctx context.Context, st cluster.Status, service string) (string, error) {
	answer, err := c.client.DryRun(ctx, wire.Action{Verb: cluster.Migrate, Service: service})
	switch {
	case err != nil:
		return "", err
	case answer.DryRun == nil || answer.DryRun.Target == 0:
		return "", errors.New(cmp.Or(answer.Problem, answer.Result.String()))
	}
	return memberName(st, answer.DryRun.Target), nil
}
