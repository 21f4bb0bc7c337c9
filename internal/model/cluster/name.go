package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ResolveNode returns the node name that a user means. It accepts a name in any case, and a short form that fits
// only one name: host1 and host1.example.com are short forms of host1-cluster.example.com. A name in another domain
// does not fit, so the result can decide whether a host is a given node, as when a node is added or erased.
func ResolveNode(names []string, typed string) (string, error) {
	want := strings.ToLower(typed)
	host, domain, _ := strings.Cut(want, ".")
	shortForm := func(name, separator string) bool {
		h, d, _ := strings.Cut(name, ".")
		sameDomain := domain == "" || d == "" || strings.HasPrefix(d+".", domain+".")
		return host != "" && sameDomain && (h == host || separator != "" && strings.HasPrefix(h, host+separator))
	}
	return firstFit(names, typed,
		func(name string) bool { return name == want },
		func(name string) bool { return shortForm(name, "") && !isAddress(name) },
		func(name string) bool { return shortForm(name, "-") && !isAddress(name) })
}

// ResolveHost is ResolveNode for commands that act on an existing node. If no node fits, it ignores the domains,
// because many sites name a node after its interface in the cluster network: the host node2.example.com is then
// node2.cluster.example.com, node2hb or node2-priv.lan. An unrelated host can fit too, so the result must not give a
// host its identity.
func ResolveHost(names []string, typed string) (string, error) {
	name, err := ResolveNode(names, typed)
	host, domain, _ := strings.Cut(strings.ToLower(typed), ".")
	if !errors.As(err, new(UnknownNode)) || host == "" || isAddress(typed) {
		return name, err
	}
	suffix := func(name string) (string, bool) {
		label, _, _ := strings.Cut(name, ".")
		rest, ok := strings.CutPrefix(label, host)
		return rest, ok && !isAddress(name)
	}
	// A bare word that ends in a letter may be a mere prefix, such as "al" of "alpha".
	complete := domain != "" || isDigit(host[len(host)-1])
	return firstFit(names, typed,
		func(name string) bool {
			rest, ok := suffix(name)
			return ok && rest == ""
		},
		func(name string) bool {
			rest, ok := suffix(name)
			return ok && rest != "" && !isDigit(rest[0]) && (complete || rest[0] == '_')
		})
}

// firstFit returns the name that the first rule with any match selects. A rule gets each name in lower case.
func firstFit(names []string, typed string, rules ...func(name string) bool) (string, error) {
	for _, fits := range rules {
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

// isAddress reports whether a name is an IP address, which has no short form.
func isAddress(name string) bool {
	return strings.Trim(name, "0123456789.") == "" || strings.Contains(name, ":")
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// UnknownNode is the error for a name that fits no node.
type UnknownNode struct {
	Typed string
	Names []string
}

func (e UnknownNode) Error() string {
	return fmt.Sprintf("no node %q in cluster.conf; the nodes are %s", e.Typed, Abbreviate(e.Names))
}

// FindNode returns the configured node that a user means; see ResolveNode.
func (s Status) FindNode(typed string) (Member, error) { return s.findMember(ResolveNode, typed) }

// FindHost returns the configured node that a node name or host name means; see ResolveHost.
func (s Status) FindHost(typed string) (Member, error) { return s.findMember(ResolveHost, typed) }

func (s Status) findMember(resolve func([]string, string) (string, error), typed string) (Member, error) {
	nodes := slices.DeleteFunc(slices.Clone(s.Members), func(m Member) bool { return m.ID == 0 || m.QuorumDevice })
	var names []string
	for _, m := range nodes {
		names = append(names, m.Name)
	}
	name, err := resolve(names, typed)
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
