package main

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/beevik/etree"
)

// rule holds the schema's requirements for an element (docs/dev/rhcs/ccs.md, "Validation").
//
// `attrs` lists attribute names. A name is followed by "!" if it is required, and then by its type: ":1" for
// an integer of at least 1, ":0" for at least 0, ":n" for any integer, or ":a|b" for a choice of values.
//
// `children` lists element names. A name is followed by "*" if it may repeat, or by "!" if it is required.
type rule struct {
	primary  string // a resource's primary attribute; required unless the element has ref
	attrs    string
	children string
	inOrder  bool // the children must appear in the listed order
	text     bool // the element may contain text
}

// grammar has a rule for each element.
type grammar map[string]rule

// constraints holds what the RHEL 6 schema requires in addition to conf.Rules: required attributes,
// number ranges, children that may appear only once, and the contents of elements that cmand ignores.
var constraints = grammar{
	"cluster": {attrs: "name! config_version!",
		children: "cman uidgid* totem quorumd fence_daemon fence_xvmd dlm gfs_controld group logging clusternodes! fencedevices rm clvmd"},
	"cman": {attrs: "expected_votes:1 disallowed:0 quorum_dev_poll:0 shutdown_timeout:0 ccsd_poll:0 port:0 cluster_id:0 transport:udp|udpb|udpu|rdma",
		children: "multicast altmulticast", inOrder: true},
	"multicast":      {attrs: "port:0"},
	"altmulticast":   {attrs: "port:0"},
	"uidgid":         {attrs: "uid gid"},
	"interface":      {attrs: "ringnumber bindnetaddr mcastaddr mcastport broadcast"},
	"heuristic":      {attrs: "program!"},
	"fence_xvmd":     {attrs: "debug port use_uuid multicast_address auth hash uri key_file multicast_interface"},
	"group":          {attrs: "groupd_compat"},
	"logging_daemon": {attrs: "name!"},
	"clusternode":    {attrs: "name! nodeid!:1 votes:1", children: "altname fence unfence"},
	"altname":        {attrs: "name!"},
	"method":         {attrs: "name!", children: "device*"},
	"device":         {attrs: "name! " + agentOptions},
	"fencedevice":    {attrs: "name! agent! " + agentOptions},
	"rm": {attrs: "log_level:n status_child_max:n status_poll_interval:n transition_throttling:n central_processing:n disabled:n",
		children: "failoverdomains events resources resource-defaults service* vm*"},
	"failoverdomain":     {attrs: "name!", children: "failoverdomainnode*"},
	"failoverdomainnode": {attrs: "name!"},
	"events":             {children: "event*"},
	"event":              {attrs: "name! file priority class service service_state service_owner node node_id node_state node_clean node_local", text: true},
	"action":             {attrs: "name!"},
}

// valid reports whether the configuration conforms to the grammar. cmand may refuse to activate a
// configuration even though it conforms.
func (g grammar) valid(root *etree.Element) bool {
	ids := map[string]bool{}
	for _, d := range below(root, "fencedevice") {
		name := get(d, "name")
		if ids[name] || !isName.MatchString(name) {
			return false
		}
		ids[name] = true
	}
	for _, d := range below(root, "device") {
		if !ids[get(d, "name")] {
			return false
		}
	}
	return g.fits(root)
}

// isName matches a valid XML name.
var isName = regexp.MustCompile(`^\s*[\p{L}_][\p{L}\p{N}_.·-]*\s*$`)

// fits reports whether e and all its descendants conform to the grammar.
func (g grammar) fits(e *etree.Element) bool {
	r, known := g[e.FullTag()]
	if !known || !r.takesAttributes(e) || !r.takesChildren(e) {
		return false
	}
	if r.primary != "" && e.Parent().FullTag() != "resource-defaults" {
		_, called := lookup(e, r.primary)
		_, refers := lookup(e, "ref")
		if !called && !refers {
			return false
		}
	}
	for _, t := range e.Child {
		if text, ok := t.(*etree.CharData); ok && !r.text && strings.Trim(text.Data, " \t\r\n") != "" {
			return false
		}
	}
	return !slices.ContainsFunc(e.ChildElements(), func(c *etree.Element) bool { return !g.fits(c) })
}

func (r rule) takesAttributes(e *etree.Element) bool {
	kinds := map[string]string{}
	for word := range strings.FieldsSeq(r.attrs) {
		name, kind, _ := strings.Cut(word, ":")
		name, required := strings.CutSuffix(name, "!")
		if _, ok := lookup(e, name); required && !ok {
			return false
		}
		kinds[name] = kind
	}
	for _, a := range e.Attr {
		if kind, known := kinds[a.FullKey()]; !known || !isKind(kind, strings.TrimSpace(a.Value)) {
			return false
		}
	}
	return true
}

func isKind(kind, value string) bool {
	if kind == "" {
		return true
	}
	if strings.Contains(kind, "|") {
		return slices.Contains(strings.Split(kind, "|"), value)
	}
	n, err := strconv.Atoi(value)
	least, cerr := strconv.Atoi(kind)
	return err == nil && (cerr != nil || n >= least)
}

func (r rule) takesChildren(e *etree.Element) bool {
	place, count := map[string]int{}, map[string]int{}
	several := map[string]bool{}
	for i, word := range strings.Fields(r.children) {
		name := strings.TrimRight(word, "*!")
		place[name], several[name] = i, strings.HasSuffix(word, "*")
		if strings.HasSuffix(word, "!") && child(e, name) == nil {
			return false
		}
	}
	last := 0
	for _, c := range e.ChildElements() {
		at, known := place[c.FullTag()]
		count[c.FullTag()]++
		if !known || count[c.FullTag()] > 1 && !several[c.FullTag()] || r.inOrder && at < last {
			return false
		}
		last = at
	}
	return true
}
