package conf

import (
	"strconv"

	"github.com/beevik/etree"

	"fangnetz/internal/model/cluster"
)

// Placement is the placement policy of <rm>. The zero value is the default.
type Placement struct {
	ByMemory bool
	// Reserve is the memory kept for the host. If it is nil, it depends on the size of the host.
	Reserve *cluster.MiB
	// ExtraPercent is memory_overcommit minus 100.
	ExtraPercent int
}

// AntiAffinity keeps the services of a group on different nodes.
type AntiAffinity struct {
	Group  string
	Strict bool
}

const (
	maxDefaultReserve = cluster.MiB(4096)
	maxOvercommit     = 1000
)

// Usable returns how much memory the VMs on a host may have in total.
func (p Placement) Usable(host cluster.MiB) cluster.MiB {
	reserve := min(host/10, maxDefaultReserve)
	if p.Reserve != nil {
		reserve = *p.Reserve
	}
	return max(0, host-reserve) * cluster.MiB(100+p.ExtraPercent) / 100
}

// UsableHugePages returns how much of a host's huge pages is part of Placement.Usable. An explicit memory_reserve may
// already stand for them.
func (p Placement) UsableHugePages(pool cluster.MiB) cluster.MiB {
	if p.Reserve != nil {
		return max(0, pool-*p.Reserve)
	}
	return pool
}

func (r *reader) placement(rm *etree.Element) (p Placement) {
	policy, given := attr(rm, "placement")
	p.ByMemory = policy == "memory"
	if given && !p.ByMemory && policy != "count" {
		r.ignore(rm, "placement", "placement %q is ignored: expected count or memory", policy)
	}
	if text, given := attr(rm, "memory_reserve"); given {
		if n, err := strconv.ParseUint(text, 10, 31); err == nil {
			p.Reserve = new(cluster.MiB(n))
		} else {
			r.ignore(rm, "memory_reserve", "memory_reserve %q is ignored: expected a number of MiB without a unit", text)
		}
	}
	if text, given := attr(rm, "memory_overcommit"); given {
		if n, err := strconv.Atoi(text); err == nil && n >= 100 && n <= maxOvercommit {
			p.ExtraPercent = n - 100
		} else {
			r.ignore(rm, "memory_overcommit", "memory_overcommit %q is ignored: expected a percentage from 100 to %d, such as 150", text, maxOvercommit)
		}
	}
	return p
}

// checkAntiAffinity warns about rules that have no effect or cannot be met. elements maps the full name of
// each service to its element.
func (r *reader) checkAntiAffinity(c *Config, elements map[string]*etree.Element) {
	members := map[string]int{}
	for _, svc := range c.Services {
		members[svc.AntiAffinity.Group]++
	}
	for _, svc := range c.Services {
		switch rule, name := svc.AntiAffinity, svc.FullName(); {
		case rule.Group == "" && rule.Strict:
			r.warn(elements[name], "anti_affinity_strict", "anti_affinity_strict of %s has no effect without anti_affinity", name)
		case rule.Group != "" && members[rule.Group] == 1:
			r.warn(elements[name], "anti_affinity", "%s is the only member of anti-affinity group %q; check the spelling", name, rule.Group)
			r.faults[len(r.faults)-1].Interim = true // every group begins like that
		case rule.Strict && members[rule.Group] > len(c.Nodes):
			r.warn(elements[name], "anti_affinity_strict", "strict anti-affinity group %q has %d services for %s, so they cannot all run",
				rule.Group, members[rule.Group], cluster.Plural(len(c.Nodes), "node"))
		}
	}
}

func (p Placement) policyText() string {
	if p.ByMemory {
		return "memory"
	}
	return "count"
}

func (p Placement) reserveText() string {
	if p.Reserve == nil {
		return ""
	}
	return strconv.Itoa(int(*p.Reserve))
}
