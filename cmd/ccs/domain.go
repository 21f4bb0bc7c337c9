package main

import (
	"slices"
	"strconv"

	"github.com/beevik/etree"
)

// addDomain adds a failover domain. It always writes restricted, ordered and nofailback, even if they
// are not requested (docs/dev/rhcs/ccs.md, "Failover domains").
func addDomain(q request, root *etree.Element, name string) (string, error) {
	domains := made(made(root, "rm"), "failoverdomains")
	if named(domains, "failoverdomain", name) != nil {
		return "", refuse("Failover domain '%s' already exists.", name)
	}
	domain := domains.CreateElement("failoverdomain")
	set(domain, "name", name)
	for _, flag := range []string{"restricted", "ordered", "nofailback"} {
		value := "0"
		if slices.Contains(q.operands, flag) {
			value = "1"
		}
		set(domain, flag, value)
	}
	return "", nil
}

const noDomains = "No failoverdomains section found in cluster.conf"

func removeDomain(_ request, root *etree.Element, name string) (string, error) {
	domains := child(child(root, "rm"), "failoverdomains")
	if domains == nil {
		return "", refuse(noDomains)
	}
	return removeNamed(domains, "failoverdomain", name, "Unable to find failover domain '%s' in cluster.conf file.")
}

// addDomainNode appends a node to a failover domain, replacing any existing entry for that node.
func addDomainNode(q request, root *etree.Element, name string) (string, error) {
	attributes := []pair{{"name", q.operands[0]}}
	if len(q.operands) > 1 {
		priority := q.operands[1]
		if !isNumber(priority) {
			return "", &refusal{2, "Priority must be an integer between 1 and 100\n"}
		}
		if n, err := strconv.Atoi(priority); err != nil || n < 1 || n > 100 {
			return "", &refusal{2, "Priority must be between 1 and 100\n"}
		}
		attributes = append(attributes, pair{"priority", priority})
	}
	domains := child(child(root, "rm"), "failoverdomains")
	if domains == nil {
		return "", refuse("No failoverdomains section is present, add a failover domain first.")
	}
	domain := named(domains, "failoverdomain", name)
	if domain == nil {
		return "", refuse("Unable to find failoverdomain '%s'", name)
	}
	removeEach(domain, "failoverdomainnode", q.operands[0])
	return "", add(domain, "failoverdomainnode", nil, attributes...)
}

func removeDomainNode(q request, root *etree.Element, name string) (string, error) {
	domains := child(child(root, "rm"), "failoverdomains")
	if domains == nil {
		return "", refuse(noDomains)
	}
	if !removeEach(named(domains, "failoverdomain", name), "failoverdomainnode", q.operands[0]) {
		return "", refuse("Unable to find node '%s' in failover domain '%s'.", q.operands[0], name)
	}
	return "", nil
}
