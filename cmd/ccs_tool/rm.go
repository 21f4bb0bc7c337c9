package main

import (
	"fmt"
	"strconv"
	"strings"

	"fangnetz/internal/model/conf"
)

// thing describes a kind of element in <rm> that can be deleted by name
// (docs/dev/rhcs/ccs_tool.md, "Services, resources, failover domains").
type thing struct {
	noun    string // the name of this kind in error messages
	parent  string // the child of <rm> that holds these elements; empty means <rm> itself
	element string
	key     string // the attribute that identifies an element
	used    func(service conf.Element, name string) bool
}

var (
	vms         = thing{noun: "vm", element: "vm", key: "name"}
	services    = thing{noun: "service", element: "service", key: "name"}
	scripts     = thing{"Script", "resources", "script", "name", refersTo("script")}
	ips         = thing{"IP", "resources", "ip", "address", refersTo("ip")}
	filesystems = thing{"fs", "resources", "fs", "name", refersTo("fs")}
	fdomains    = thing{"failover domain", "failoverdomains", "failoverdomain", "name", func(service conf.Element, name string) bool {
		domain, ok := service.Attr("domain")
		return ok && domain == name
	}}
)

// refersTo returns a function that reports whether a service refers to a named resource. As in RHCS, it
// checks only direct children and misses nested references.
func refersTo(element string) func(conf.Element, string) bool {
	return func(service conf.Element, name string) bool {
		_, ok := service.Find(element, "ref", name)
		return ok
	}
}

// del returns a change that removes the element named by the operand, unless a service refers to it.
func del(t thing) change {
	return func(root conf.Element, q options) error {
		rm, ok := root.First("rm")
		if !ok {
			return bare(fmt.Sprintf(`Can't find "rm" in %s`, q.config))
		}
		parent := rm
		if t.parent != "" {
			if parent, ok = rm.First(t.parent); !ok {
				return bare(fmt.Sprintf(`Can't find "%s" in %s`, t.parent, q.config))
			}
		}
		name := q.operands[0]
		for _, s := range rm.All("service") {
			if t.used != nil && t.used(s, name) {
				return bare(fmt.Sprintf("%s %s is referenced in service in %s, please remove reference first.", t.noun, name, q.config))
			}
		}
		e, ok := parent.Find(t.element, t.key, name)
		if !ok {
			return bare(fmt.Sprintf("%s %s does not exist in %s", t.noun, name, q.config))
		}
		e.Remove()
		return nil
	}
}

// addService adds a service. If the service has a file system, the script and the IP address are nested in
// the <fs> element.
func addService(root conf.Element, q options) error {
	name := q.operands[0]
	rm, err := section(root, "rm", q.config, "in ")
	if err != nil {
		return err
	}
	if _, ok := rm.Find("service", "name", name); ok {
		return refuse("service %s already exists in %s", name, q.config)
	}
	refs := []struct {
		letter             byte
		element, key, noun string
	}{
		{'f', "fs", "name", "fs resource"},
		{'s', "script", "name", "script resource"},
		{'i', "ip", "address", "ip resource"},
	}
	resources, hasResources := rm.First("resources")
	for _, r := range refs {
		ref, ok := q.options[r.letter]
		if !ok {
			continue
		}
		if hasResources {
			_, ok = resources.Find(r.element, r.key, ref)
		}
		if !ok || !hasResources {
			return refuse("%s %s doesn't exist in %s", r.noun, ref, q.config)
		}
	}
	attrs, err := serviceAttrs(rm, q)
	if err != nil {
		return err
	}
	if _, ok := q.options['r']; !ok {
		// Without -r, RHCS wrote recovery="relocate", although that is not the service agent's default.
		attrs = append(attrs, conf.Attr{Key: "recovery", Value: "relocate"})
	}
	inside := rm.Add("service", attrs...)
	for _, r := range refs {
		if ref, ok := q.options[r.letter]; ok {
			e := inside.Add(r.element, conf.Attr{Key: "ref", Value: ref})
			if r.letter == 'f' {
				inside = e
			}
		}
	}
	return nil
}

// serviceAttrs returns the attributes that services and VMs have in common.
func serviceAttrs(rm conf.Element, q options) ([]conf.Attr, error) {
	attrs := []conf.Attr{{Key: "name", Value: q.operands[0]}, {Key: "autostart", Value: q.or('a', "1")}}
	if domain, ok := q.options['d']; ok {
		domains, ok := rm.First("failoverdomains")
		if ok {
			_, ok = domains.Find("failoverdomain", "name", domain)
		}
		if !ok {
			return nil, refuse("failover domain %s doesn't exist in %s", domain, q.config)
		}
		attrs = append(attrs, conf.Attr{Key: "domain", Value: domain})
	}
	if exclusive, ok := q.options['x']; ok {
		attrs = append(attrs, conf.Attr{Key: "exclusive", Value: exclusive})
	}
	if recovery, ok := q.options['r']; ok {
		attrs = append(attrs, conf.Attr{Key: "recovery", Value: recovery})
	}
	return attrs, nil
}

// addResource adds an element to <resources>. `where` is "in " or "", the word before the file name in the
// error about a missing <rm>.
func addResource(root conf.Element, q options, t thing, where string, attrs ...conf.Attr) error {
	rm, err := section(root, "rm", q.config, where)
	if err != nil {
		return err
	}
	resources, err := section(rm, "resources", q.config, "")
	if err != nil {
		return err
	}
	if _, ok := resources.Find(t.element, t.key, q.operands[0]); ok {
		return refuse("%s %s already exists", t.noun, q.operands[0])
	}
	resources.Add(t.element, attrs...)
	return nil
}

func addScript(root conf.Element, q options) error {
	return addResource(root, q, scripts, "", conf.Attr{Key: "file", Value: q.operands[1]}, conf.Attr{Key: "name", Value: q.operands[0]})
}

func addIP(root conf.Element, q options) error {
	return addResource(root, q, ips, "", conf.Attr{Key: "address", Value: q.operands[0]}, conf.Attr{Key: "monitor_link", Value: "1"})
}

func addFS(root conf.Element, q options) error {
	flag := func(letter byte) string {
		if q.has(letter) {
			return "1"
		}
		return "0"
	}
	return addResource(root, q, filesystems, "in ",
		conf.Attr{Key: "device", Value: q.operands[1]}, conf.Attr{Key: "force_fsck", Value: flag('k')},
		conf.Attr{Key: "force_unmount", Value: flag('u')}, conf.Attr{Key: "fstype", Value: q.or('t', "ext3")},
		conf.Attr{Key: "mountpoint", Value: q.operands[2]}, conf.Attr{Key: "name", Value: q.operands[0]},
		conf.Attr{Key: "options", Value: q.or('p', "")}, conf.Attr{Key: "self_fence", Value: flag('s')})
}

// addFDomain adds a failover domain. A node's priority is its position among the operands, unless it is
// given as NODE=PRIORITY, which is a Fangnetz extension.
func addFDomain(root conf.Element, q options) error {
	name := q.operands[0]
	rm, err := section(root, "rm", q.config, "in ")
	if err != nil {
		return err
	}
	domains, err := section(rm, "failoverdomains", q.config, "")
	if err != nil {
		return err
	}
	nodes, err := section(root, "clusternodes", q.config, "in ")
	if err != nil {
		return err
	}
	if _, ok := domains.Find("failoverdomain", "name", name); ok {
		return refuse("failover domain %s already exists", name)
	}
	var members [][]conf.Attr
	for i, word := range q.operands[1:] {
		node, priority, err := member(nodes, word, i+1, q.config)
		if err != nil {
			return err
		}
		members = append(members, []conf.Attr{{Key: "name", Value: node}, {Key: "priority", Value: priority}})
	}
	flag := map[bool]string{false: "0", true: "1"}
	domain := domains.Add("failoverdomain", conf.Attr{Key: "name", Value: name},
		conf.Attr{Key: "ordered", Value: flag[q.has('p')]}, conf.Attr{Key: "restricted", Value: flag[q.has('r')]})
	for _, m := range members {
		domain.Add("failoverdomainnode", m...)
	}
	return nil
}

// member parses a failover domain member, given as NODE or NODE=PRIORITY. `position` is the default priority.
func member(nodes conf.Element, word string, position int, file string) (node, priority string, err error) {
	if _, ok := nodes.Find("clusternode", "name", word); ok {
		return word, strconv.Itoa(position), nil
	}
	if i := strings.LastIndexByte(word, '='); i >= 0 {
		node, priority = word[:i], word[i+1:]
		if _, ok := nodes.Find("clusternode", "name", node); ok {
			if n, err := strconv.Atoi(priority); err != nil || n < 1 || n > 100 {
				return "", "", refuse("priority of %s (%s) is not a number from 1 to 100", node, priority)
			}
			return node, priority, nil
		}
	}
	return "", "", refuse("Can't find node %s in %s.", word, file)
}

// addVM adds a VM. It takes the same options as addservice for their common attributes, and the vm
// agent's attributes as ATTRIBUTE=VALUE operands.
func addVM(root conf.Element, q options) error {
	name := q.operands[0]
	rm, err := section(root, "rm", q.config, "in ")
	if err != nil {
		return err
	}
	if _, ok := rm.Find("vm", "name", name); ok {
		return refuse("vm %s already exists in %s", name, q.config)
	}
	attrs, err := serviceAttrs(rm, q)
	if err != nil {
		return err
	}
	for _, word := range q.operands[1:] {
		key, value, ok := strings.Cut(word, "=")
		switch {
		case !ok:
			return refuse("option '%s' is not opt=value pair", word)
		case key == "name" || key == "ref" || !conf.KnownAttr("vm", key):
			return refuse(`"%s" is not a vm attribute that can be set here`, key)
		}
		attrs = append(attrs, conf.Attr{Key: key, Value: value})
	}
	rm.Add("vm", attrs...)
	return nil
}
