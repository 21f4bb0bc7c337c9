package fence

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"fangnetz/internal/model/conf"
)

// Finding is an error, warning or advice about the fencing configuration. It never contains a secret: the
// only values that it quotes are names, plugs and actions.
type Finding struct {
	Severity conf.Severity
	Node     string // node whose <fence> or <unfence> is affected; empty if no single node is
	Method   string // fence method of Node; empty for several methods or for <unfence>
	Device   string // name of the fencedevice; empty if several are affected
	Agent    string // name of the agent; set only if it is not installed
	Message  string
	Command  string // shell command that installs the missing agent or program
}

// Findings checks the fencing configuration for problems that cannot be seen in cluster.conf alone. Findings
// about each fencedevice come first, then those about each node, both in file order, and last those that
// compare nodes. `meta` must behave like Fencer.Metadata; it is called once for each agent.
func Findings(cfg *conf.Config, meta func(agent string) (*Metadata, error)) []Finding {
	r := &report{cfg: cfg, meta: askOnce(meta)}
	missing := map[string]bool{}
	for _, fd := range cfg.FenceDevices {
		l := line{agent: fd.Agent}
		if fd.Agent == "" || l.program() != nil {
			continue
		}
		m, err := r.meta(fd.Agent)
		if errors.Is(err, ErrNotInstalled) && !missing[fd.Agent] {
			missing[fd.Agent] = true
			r.found = append(r.found, Finding{Severity: conf.Warning, Device: fd.Name, Agent: fd.Agent, Command: InstallCommand(fd.Agent),
				Message: fmt.Sprintf("agent %q of fencedevice %q is not installed, so this host cannot fence with it", fd.Agent, fd.Name)})
		}
		sets := r.attributes(fd)
		r.names(fd, m, sets)
		if len(sets) > 1 {
			// Skip the set with only the fencedevice's own attributes, because each <device> can add more.
			sets = sets[1:]
		}
		var runs []line
		for _, set := range sets {
			runs = append(runs, line{agent: fd.Agent, attrs: m.translate(set), meta: m})
		}
		r.programs(fd, runs)
		r.habits(fd, runs)
	}
	for i := range cfg.Nodes {
		n := &cfg.Nodes[i]
		for _, m := range n.Fence {
			r.method(n, m)
		}
		r.unfence(n)
		r.required(n)
	}
	r.samePlug()
	r.fabric()
	r.scsiKeys()
	return r.found
}

// report collects findings.
type report struct {
	cfg   *conf.Config
	meta  func(agent string) (*Metadata, error)
	found []Finding
}

func (r *report) add(severity conf.Severity, node, method, device, format string, args ...any) {
	r.found = append(r.found, Finding{Severity: severity, Node: node, Method: method, Device: device, Message: fmt.Sprintf(format, args...)})
}

// lines returns one agent invocation for each of the given devices of a node. It skips undefined devices,
// because the validation of cluster.conf reports those.
func (r *report) lines(n *conf.Node, devices []conf.Device) []line {
	var lines []line
	for _, d := range devices {
		if l, err := readLine(r.cfg, n.Name, d, r.meta); err == nil {
			lines = append(lines, l)
		}
	}
	return lines
}

// uses returns the agent invocations for all devices in a node's <fence>.
func (r *report) uses(n *conf.Node) []line {
	var lines []line
	for _, m := range n.Fence {
		lines = append(lines, r.lines(n, m.Devices)...)
	}
	return lines
}

// attributes returns the attribute sets of a fencedevice. The first set holds only its own attributes.
// Each further set combines them with those of one <device> that refers to it.
func (r *report) attributes(fd conf.FenceDevice) [][]conf.Attr {
	sets := [][]conf.Attr{fd.Attrs}
	for _, n := range r.cfg.Nodes {
		devices := slices.Clone(n.Unfence)
		for _, method := range n.Fence {
			devices = append(devices, method.Devices...)
		}
		for _, d := range devices {
			if d.Name == fd.Name {
				sets = append(sets, slices.Concat(d.Attrs, fd.Attrs))
			}
		}
	}
	return sets
}

// names reports the attributes whose old names are translated for the agent, and those that the agent does
// not know.
func (r *report) names(fd conf.FenceDevice, m *Metadata, sets [][]conf.Attr) {
	var renamed, unknown []string
	for _, set := range sets {
		for _, a := range set {
			now := m.translate(set)
			is := func(key string) bool {
				return slices.ContainsFunc(now, func(o conf.Attr) bool { return o.Key == key })
			}
			switch {
			case is(a.Key):
				if m != nil && m.parameter(a.Key) == nil && !slices.Contains([]string{"agent", "nodename", "action"}, a.Key) {
					unknown = append(unknown, a.Key)
				}
			case a.Key == "option":
				renamed = append(renamed, "option to action")
			default:
				one := m.translate([]conf.Attr{a})
				renamed = append(renamed, a.Key+" to "+one[0].Key)
			}
		}
	}
	agent := line{agent: fd.Agent}.name()
	if renamed = once(renamed); len(renamed) > 0 {
		r.add(conf.Advice, "", "", fd.Name, "fencedevice %q: old parameter names are translated for %s: %s", fd.Name, agent, strings.Join(renamed, ", "))
	}
	for _, key := range once(unknown) {
		r.add(conf.Warning, "", "", fd.Name, "fencedevice %q: %s ignores unknown attribute %s", fd.Name, agent, key)
	}
}

// habits warns about invalid attribute values, about agent behavior that has changed since RHEL 5 and 6,
// and about settings that can make a real fencing operation fail.
func (r *report) habits(fd conf.FenceDevice, runs []line) {
	reported := map[string]bool{}
	add := func(format string, args ...any) {
		if text := fmt.Sprintf(format, args...); !reported[text] {
			reported[text] = true
			r.add(conf.Warning, "", "", fd.Name, "fencedevice %q: %s", fd.Name, text)
		}
	}
	for _, l := range runs {
		for _, problem := range l.mismatches() {
			add("%s", problem)
		}
		_, decided := l.value("ssl_secure", "ssl_insecure")
		if l.isOn("ssl") && l.meta.parameter("ssl_insecure") != nil && !decided {
			add(`%s rejects self-signed certificates, unlike on RHEL 5 and 6; set ssl_insecure="1" to accept them, or ssl_secure="1" to require verification`, l.name())
		}
		if method, _ := l.value("method"); strings.EqualFold(method, "cycle") && l.meta.parameter("method") != nil {
			add(`method "cycle" reports success before the node is off, and fails if it is already off; use "onoff" if the device supports it`)
		}
	}
}

// once returns words without duplicates, in the original order.
func once(words []string) []string {
	var out []string
	for _, w := range words {
		if !slices.Contains(out, w) {
			out = append(out, w)
		}
	}
	return out
}

// method checks the combined effect of the devices in a fence method.
func (r *report) method(n *conf.Node, m conf.FenceMethod) {
	lines := r.lines(n, m.Devices)
	if len(lines) < len(m.Devices) {
		return
	}
	add := func(severity conf.Severity, device, format string, args ...any) {
		r.add(severity, n.Name, m.Name, device, "method %q of clusternode %q: "+format, append([]any{m.Name, n.Name}, args...)...)
	}
	for i, d := range m.Devices {
		l := lines[i]
		switch {
		case l.kind() == conf.FenceWatchdog && r.cfg.TwoNode:
			add(conf.Error, l.device, "%s cannot work with two_node, because an isolated node keeps quorum and never resets itself", l.name())
		case l.kind() == conf.FenceWatchdog && len(lines) > 1:
			add(conf.Warning, l.device, "%s must be the only device in its method, or the method fails", l.name())
		}
		own := line{attrs: (*Metadata)(nil).translate(d.Attrs), meta: l.meta}
		if _, given := own.value("action"); given && own.action() != l.action() {
			add(conf.Warning, l.device, "device %q has action %q, but action %q of its fencedevice overrides it", l.device, own.action(), l.action())
		}
	}
	if i, err := noFencing(lines); err != nil {
		add(conf.Warning, lines[i].device, "device %q will fail: %v", lines[i].device, err)
		return
	}
	if supplies, dark := everDark(lines); supplies > 1 && !dark {
		add(conf.Warning, "", "the %d power supplies are never off at the same time; turn all off before turning any on (off, off, on, on)", supplies)
	}
}

// everDark simulates the agent invocations of a method in order. It returns the number of power supplies that
// they switch, and whether all supplies are off at the same time at some point.
func everDark(lines []line) (supplies int, dark bool) {
	on := map[string]bool{}
	power := func(l line) bool {
		return l.program() == nil && !l.meta.Fabric() && (l.meta == nil || l.meta.action("status").Name != "")
	}
	name := func(l line, plug string) string { return l.device + "\x00" + plug }
	for _, l := range lines {
		for _, plug := range l.plugs() {
			if power(l) {
				on[name(l, plug)] = true
			}
		}
	}
	for _, l := range lines {
		action := l.action()
		if !power(l) || slices.Contains(harmless, action) {
			continue
		}
		for _, plug := range l.plugs() {
			on[name(l, plug)] = action == "on"
		}
		lit := false
		for _, state := range on {
			lit = lit || state
		}
		dark = dark || !lit
		if action == "reboot" {
			for _, plug := range l.plugs() {
				on[name(l, plug)] = true
			}
		}
	}
	return len(on), dark
}

// unfence checks the devices in a node's <unfence>.
func (r *report) unfence(n *conf.Node) {
	for _, l := range r.lines(n, n.Unfence) {
		switch {
		case l.program() != nil:
			r.add(conf.Warning, n.Name, "", l.device, "unfence of clusternode %q: %s does not support unfencing; remove the device", n.Name, l.agent)
		case l.action() != "on":
			r.add(conf.Warning, n.Name, "", l.device, "unfence of clusternode %q: device %q has action %q; set action=\"on\"", n.Name, l.device, l.action())
		case l.meta != nil && !l.meta.Fabric():
			r.add(conf.Warning, n.Name, "", l.device, "unfence of clusternode %q: %s is a power agent, but listing device %q in <unfence> makes it count as fabric fencing; remove it from <unfence>", n.Name, l.agent, l.device)
		}
	}
}

// beside lists the attributes that samePlug ignores, because they do not identify the node to be fenced.
var beside = []string{"action", "option", "agent", "nodename", "delay", "username", "login", "password", "passwd", "password_script", "passwd_script",
	"power_wait", "power_timeout", "login_timeout", "shell_timeout", "retry_on", "timeout", "verbose", "quiet", "debug", "debug_file"}

// samePlug warns about two nodes that are fenced through the same plug or address. A <device> without a plug
// is skipped if its agent may select the victim by node name, because all nodes can then use the same
// attributes.
func (r *report) samePlug() {
	owner, reported := map[string]string{}, map[string]bool{}
	for i := range r.cfg.Nodes {
		n := &r.cfg.Nodes[i]
		for _, l := range r.uses(n) {
			plug, _ := l.value("plug", "port")
			address, _ := l.value("ip", "ipaddr")
			byName := l.meta == nil || l.meta.parameter("nodename") != nil
			if l.program() != nil || plug == "" && (byName || address == "") {
				continue
			}
			words := []string{l.agent}
			for _, a := range l.attrs {
				if value, _ := l.value(a.Key); !slices.Contains(beside, a.Key) {
					words = append(words, a.Key+"="+value)
				}
			}
			slices.Sort(words)
			key := strings.Join(slices.Compact(words), "\x00")
			switch other, taken := owner[key]; {
			case !taken:
				owner[key] = n.Name
			case other != n.Name && !reported[other+"\x00"+n.Name]:
				reported[other+"\x00"+n.Name] = true
				where := "address"
				if plug != "" {
					where = fmt.Sprintf("plug %q", plug)
				}
				r.add(conf.Warning, n.Name, "", l.device, "clusternodes %q and %q are fenced through the same %s (see device %q); each node needs its own", other, n.Name, where, l.device)
			}
		}
	}
}

// fabric reports nodes that lack an <unfence> entry for a fabric fence device, and so cannot regain
// access after fencing. If the agent requires each node to register itself, fencing has no effect without
// that entry.
func (r *report) fabric() {
	names := func(devices []conf.Device, name string) bool {
		return slices.ContainsFunc(devices, func(d conf.Device) bool { return d.Name == name })
	}
	fences := func(n conf.Node, name string) bool {
		return slices.ContainsFunc(n.Fence, func(m conf.FenceMethod) bool { return names(m.Devices, name) })
	}
	for _, fd := range r.cfg.FenceDevices {
		l := line{agent: fd.Agent}
		if fd.Agent == "" || l.program() != nil || !slices.ContainsFunc(r.cfg.Nodes, func(n conf.Node) bool { return fences(n, fd.Name) }) {
			continue
		}
		m, _ := r.meta(fd.Agent)
		on := m.action("on")
		some := slices.ContainsFunc(r.cfg.Nodes, func(n conf.Node) bool { return names(n.Unfence, fd.Name) })
		for _, n := range r.cfg.Nodes {
			switch {
			case names(n.Unfence, fd.Name):
			case on.OnTarget:
				r.add(conf.Error, n.Name, "", fd.Name, "clusternode %q has no <unfence> with device %q, so it never registers and fencing has no effect; add one with action=\"on\"", n.Name, fd.Name)
			case fences(n, fd.Name) && (on.Automatic || some):
				r.add(conf.Warning, n.Name, "", fd.Name, "clusternode %q has no <unfence> with device %q, so it cannot regain storage access after fencing; add one with action=\"on\"", n.Name, fd.Name)
			}
		}
	}
}
