package setup

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// Prefer returns a cluster.conf in which a service has an ordered failover domain that begins with a node, or nil if it
// has such a domain already. It edits no existing domain, because other services may use that.
func Prefer(text []byte, c *conf.Config, service, node string) ([]byte, error) {
	s := c.Service(service)
	if s == nil {
		return nil, fmt.Errorf("cluster.conf has no %s", service)
	}
	old, _ := c.Domain(s.Domain)
	if old.Restricted && !old.Lists(node) {
		return nil, fmt.Errorf("the failover domain %s restricts %s to other nodes; to allow %s for all its services, run ccs --addfailoverdomainnode %s %s --activate",
			old.Name, service, node, cluster.ShellWord(old.Name), cluster.ShellWord(node))
	}
	tiers := tiersOf(c, old)
	if len(tiers) > 0 && slices.Equal(tiers[0], []string{node}) {
		return nil, nil
	}
	wasPreference := old.Ordered && len(old.Members) == 1
	tiers = withFirst(tiers, node)
	ranksOthersEqually := len(tiers) == 2 && len(tiers[1]) == len(c.Nodes)-1
	if (wasPreference || ranksOthersEqually) && !old.Restricted && !old.NoFailback {
		tiers = tiers[:1] // the other nodes would rank before one that joins later
	}
	for _, d := range c.Domains {
		sameOptions := d.Ordered && d.Restricted == old.Restricted && d.NoFailback == old.NoFailback
		if sameOptions && slices.EqualFunc(tiersOf(c, d), tiers, slices.Equal) {
			return Change(text, service, attrs("domain", d.Name))
		}
	}
	old.Name = unusedDomainName(c, "prefer-"+node)
	text, err := withDomain(text, old, tiers)
	if err != nil {
		return nil, err
	}
	return Change(text, service, attrs("domain", old.Name))
}

// tiersOf groups the nodes of a domain by their priority, the preferred ones first. It leaves out unknown names.
func tiersOf(c *conf.Config, d conf.FailoverDomain) (tiers [][]string) {
	members := slices.DeleteFunc(slices.Clone(d.Members), func(m conf.DomainMember) bool { return c.NodeByName(m.Node) == nil })
	slices.SortFunc(members, func(a, b conf.DomainMember) int { return cmp.Compare(a.Priority, b.Priority) })
	for i, m := range members {
		if i == 0 || d.Ordered && m.Priority != members[i-1].Priority {
			tiers = append(tiers, nil)
		}
		tiers[len(tiers)-1] = append(tiers[len(tiers)-1], m.Node)
	}
	for _, tier := range tiers {
		slices.Sort(tier)
	}
	return tiers
}

// withFirst puts a node before all others, which keep their order. A preference for a single other node is replaced.
func withFirst(tiers [][]string, node string) [][]string {
	if len(tiers) == 2 && len(tiers[0]) == 1 {
		tiers = [][]string{slices.Sorted(slices.Values(slices.Concat(tiers...)))}
	}
	result := [][]string{{node}}
	for _, tier := range tiers {
		if rest := slices.DeleteFunc(tier, func(other string) bool { return other == node }); len(rest) > 0 {
			result = append(result, rest)
		}
	}
	return result
}

// unusedDomainName also avoids the name of a missing domain, which would begin to apply to the services that name it.
func unusedDomainName(c *conf.Config, base string) string {
	name := base
	for n := 2; ; n++ {
		_, exists := c.Domain(name)
		if !exists && !slices.ContainsFunc(c.Services, func(s conf.Service) bool { return strings.EqualFold(s.Domain, name) }) {
			return name
		}
		name = base + "-" + strconv.Itoa(n)
	}
}

// withDomain adds an ordered domain with the name and the other options of d.
func withDomain(text []byte, d conf.FailoverDomain, tiers [][]string) ([]byte, error) {
	editor, err := conf.Edit("cluster.conf", text)
	if err != nil {
		return nil, err
	}
	domains := child(child(editor.Root(), "rm"), "failoverdomains")
	others := domains.Elements()
	e := domains.Add("failoverdomain", attrs("name", d.Name, "ordered", "1")...)
	if len(others) > 0 {
		e.MoveBefore(others[0]) // a domain after a duplicate name would be ignored, and with it the restriction
	}
	if d.Restricted {
		e.Set("restricted", "1")
	}
	if d.NoFailback {
		e.Set("nofailback", "1")
	}
	for i, tier := range tiers {
		for _, node := range tier {
			e.Add("failoverdomainnode", attrs("name", node, "priority", strconv.Itoa(i+1))...)
		}
	}
	return indented(editor), nil
}
