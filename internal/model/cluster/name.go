package cluster

import (
	"fmt"
	"slices"
	"strings"
)

// ResolveNode returns the node name that a user means. It accepts a name in any case, and a short form that fits
// only one name: host1 and host1.example.com are short forms of host1-cluster.example.com. It never guesses.
func ResolveNode(names []string, typed string) (string, error) {
	want := strings.ToLower(typed)
	host, domain, _ := strings.Cut(want, ".")
	shortForm := func(name, separator string) bool {
		h, d, _ := strings.Cut(name, ".")
		sameDomain := domain == "" || d == "" || strings.HasPrefix(d+".", domain+".")
		return host != "" && sameDomain && (h == host || separator != "" && strings.HasPrefix(h, host+separator))
	}
	for _, fits := range []func(string) bool{
		func(name string) bool { return name == want },
		func(name string) bool { return shortForm(name, "") && !isAddress(name) },
		func(name string) bool { return shortForm(name, "-") && !isAddress(name) },
	} {
		found := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !fits(strings.ToLower(name)) })
		if len(found) == 1 {
			return found[0], nil
		}
		if len(found) > 1 {
			return "", fmt.Errorf("%q fits several nodes: %s", typed, strings.Join(found, ", "))
		}
	}
	return "", UnknownNode{typed, names}
}

// isAddress reports whether a node is named by an IPv4 address, which has no short form.
func isAddress(name string) bool { return strings.Trim(name, "0123456789.") == "" }

// UnknownNode is the error for a name that fits no node.
type UnknownNode struct {
	Typed string
	Names []string
}

func (e UnknownNode) Error() string {
	return fmt.Sprintf("no node %q in cluster.conf; the nodes are %s", e.Typed, Abbreviate(e.Names))
}

// FindNode returns the configured node that a user means; see ResolveNode.
func (s Status) FindNode(typed string) (Member, error) {
	nodes := slices.DeleteFunc(slices.Clone(s.Members), func(m Member) bool { return m.ID == 0 || m.QuorumDevice })
	var names []string
	for _, m := range nodes {
		names = append(names, m.Name)
	}
	name, err := ResolveNode(names, typed)
	if err != nil {
		return Member{}, err
	}
	return nodes[slices.Index(names, name)], nil
}

// FindService returns the full name of the service that a user means. A name without a type means service:NAME, as
// in RHCS, unless only vm:NAME exists.
func (s Status) FindService(typed string) string {
	exists := func(full string) bool {
		return slices.ContainsFunc(s.Services, func(svc Service) bool { return svc.Name == full })
	}
	switch {
	case strings.Contains(typed, ":"):
		return typed
	case exists("vm:"+typed) && !exists("service:"+typed):
		return "vm:" + typed
	}
	return "service:" + typed
}
