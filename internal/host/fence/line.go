package fence

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"fangnetz/internal/model/conf"
)

// line is a <device> element merged with its <fencedevice>. It holds the input for one run of a fence
// agent.
type line struct {
	device string
	agent  string      // name or path; empty when the device is not defined
	attrs  []conf.Attr // in the order sent to the agent; for a repeated name, agents use the last value
	meta   *Metadata   // nil if the agent's metadata is unknown
	hide   []string    // secrets to redact from the agent's output
}

func (l line) String() string {
	if l.agent == "" {
		return fmt.Sprintf("device %q", l.device)
	}
	return fmt.Sprintf("device %q, agent %s", l.device, l.agent)
}

// readLine builds the line for device d. The line's attributes are, in order: those of the device,
// nodename=victim unless the device sets nodename, and those of the fencedevice, including agent. Old
// parameter names are translated to current ones. Other duplicates are kept
// (docs/dev/rhcs/cman.md, "Fencing semantics"). After an error, the returned line holds the fields that were
// known at that point.
func readLine(cfg *conf.Config, victim string, d conf.Device, meta func(agent string) (*Metadata, error)) (line, error) {
	l := line{device: d.Name}
	i := slices.IndexFunc(cfg.FenceDevices, func(fd conf.FenceDevice) bool { return fd.Name == d.Name })
	switch {
	case i < 0:
		return l, fmt.Errorf("fencedevice %q is not defined", d.Name)
	case cfg.FenceDevices[i].Agent == "":
		return l, fmt.Errorf("fencedevice %q has no agent", d.Name)
	}
	fd := cfg.FenceDevices[i]
	l.agent, l.hide = fd.Agent, secrets(d.Attrs, fd.Attrs)
	if l.program() == nil {
		var err error
		// If the host is temporarily out of resources, fail, because the parameter names cannot be
		// translated without the metadata.
		if l.meta, err = meta(fd.Agent); starved(err) {
			return l, err
		}
		// After any other error, the agent gets the parameter names untranslated.
	}
	l.attrs = slices.Clone(d.Attrs)
	named := func(a conf.Attr) bool { return strings.Contains(a.Key+"="+a.Value, "nodename=") }
	if !slices.ContainsFunc(d.Attrs, named) {
		l.attrs = append(l.attrs, conf.Attr{Key: "nodename", Value: victim})
	}
	l.attrs = l.meta.translate(append(l.attrs, fd.Attrs...))
	l.attrs = slices.DeleteFunc(slices.Clone(l.attrs), func(a conf.Attr) bool { return l.isFalse(a.Key) || l.leftBlank(a) })
	for _, a := range l.attrs {
		if strings.ContainsAny(a.Key+a.Value, "\n\r\x00") {
			return l, fmt.Errorf("the value of %q contains a line break", a.Key)
		}
	}
	return l, nil
}

// input returns the agent's standard input: one name=value pair per line.
func (l line) input() string {
	var b strings.Builder
	for _, a := range l.attrs {
		fmt.Fprintf(&b, "%s=%s\n", a.Key, a.Value)
	}
	return b.String()
}

// asking returns a copy of l with its action replaced.
func (l line) asking(action string) line {
	l.attrs = slices.DeleteFunc(slices.Clone(l.attrs), func(a conf.Attr) bool { return a.Key == "action" || a.Key == "option" })
	l.attrs = append(l.attrs, conf.Attr{Key: "action", Value: action})
	return l
}

// value returns the value of the last attribute that has one of the given names, because agents use the
// last value. The bool result is false if there is no such attribute.
func (l line) value(names ...string) (string, bool) {
	for _, a := range slices.Backward(l.attrs) {
		if slices.Contains(names, a.Key) {
			value := strings.TrimSpace(a.Value)
			if len(value) > 1 && value[0] == '"' && value[len(value)-1] == '"' {
				value = strings.TrimSpace(value[1 : len(value)-1]) // agents strip the quotes
			}
			return value, true
		}
	}
	return "", false
}

// get is value for a parameter whose absence means the same as an empty value.
func (l line) get(names ...string) string {
	value, _ := l.value(names...)
	return value
}

// isOn reports whether a boolean parameter is true, either explicitly or by the agent's default.
func (l line) isOn(name string) bool {
	p := l.meta.parameter(name)
	if p == nil || p.Type != "boolean" {
		return false
	}
	value, given := l.value(p.Name)
	if !given {
		value = p.Default
	}
	return conf.IsYes(value)
}

// isFalse reports whether a boolean attribute is set to false, which is also its default. Such attributes must
// be dropped, because agents treat most boolean parameters as true whenever the parameter is present. With
// version="0" an agent prints its version, and with missing_as_off="0" an agent treats a missing plug as off.
func (l line) isFalse(name string) bool {
	p := l.meta.parameter(name)
	value, _ := l.value(name)
	return p != nil && p.Type == "boolean" && conf.IsNo(value) && !conf.IsYes(p.Default)
}

// action returns the action that the agent will perform, in lower case.
func (l line) action() string {
	action, ok := l.value("action", "option")
	switch action = strings.ToLower(action); {
	case ok && action == "enable":
		return "on"
	case ok && action == "disable":
		return "off"
	case ok:
		return action
	case l.meta != nil:
		return l.meta.Default
	}
	return "reboot"
}

// plugs returns the plugs that the line switches. If none is configured, it returns one empty name.
func (l line) plugs() []string {
	separator, _ := l.value("plug_separator")
	if separator == "" {
		separator = ","
	}
	plug, _ := l.value("plug", "port")
	return strings.Split(plug, separator)
}

// harmless lists the actions that never fence a node, with any agent. The action "on" is handled
// separately.
var harmless = []string{"status", "monitor", "list", "list-status", "metadata", "meta-data", "validate-all", "manpage", "diag"}

// noFencing returns an error if a method could succeed without fencing the node, because the last action
// for one of its plugs does not fence. The int result is the index of the offending line.
func noFencing(lines []line) (int, error) {
	type target struct{ device, plug string }
	last, cut := map[target]int{}, map[target]bool{}
	for i, l := range lines {
		if l.program() != nil {
			continue
		}
		if name := l.talksOnly(); name != "" {
			return i, fmt.Errorf("attribute %q makes the agent exit without fencing; remove it", name)
		}
		for _, plug := range l.plugs() {
			t := target{l.device, plug}
			last[t] = i
			cut[t] = cut[t] || l.action() != "on" && !slices.Contains(harmless, l.action())
		}
	}
	for i, l := range lines {
		for _, plug := range l.plugs() {
			t := target{l.device, plug}
			at, used := last[t]
			switch action := l.action(); {
			case !used || at != i:
			case slices.Contains(harmless, action):
				return i, fmt.Errorf("action %q does not fence the node; use off or reboot", action)
			case action == "on" && l.meta.Fabric():
				return i, fmt.Errorf("action %q restores the node's storage access; move it to <unfence>", action)
			case action == "on" && !cut[t]:
				return i, fmt.Errorf("action %q does not fence the node; add an off action for the same plug before it", action)
			}
		}
	}
	return 0, nil
}

// talksOnly returns the name of an enabled attribute that makes the agent print a text and exit
// successfully without fencing. It returns "" if there is none.
func (l line) talksOnly() string {
	for _, name := range []string{"help", "version", "usage"} {
		if l.isOn(name) {
			return name
		}
	}
	return ""
}

// The usual timeouts of fence agents, in seconds. agent_timeout already allows for them.
const (
	usualPowerTimeout = 20
	usualLoginTimeout = 5
	usualShellTimeout = 3
)

// limit returns the timeout for one run of the agent. It is agentTimeout plus the following number of
// seconds, computed from the line's attributes or the agent's defaults:
//
//	delay + timeout + (1 + retry_on) × (plugs × power_wait + excess)
//
// excess is the sum of the amounts by which power_timeout exceeds 20, login_timeout exceeds 5, and
// shell_timeout exceeds 3. The agent switches the power off once, and on up to retry_on times.
func (l line) limit(agentTimeout time.Duration) time.Duration {
	seconds := func(name string, usual int) int {
		n, err := -1, error(nil)
		if value, given := l.value(name); given {
			n, err = strconv.Atoi(value)
		} else if p := l.meta.parameter(name); p != nil {
			n, err = strconv.Atoi(p.Default)
		}
		if err != nil || n < 0 {
			return 0
		}
		return max(0, min(n, 24*3600)-usual)
	}
	retries := 1
	if value, given := l.value("retry_on"); given {
		if n, err := strconv.Atoi(value); err == nil {
			retries = min(max(n, 0), 1000)
		}
	}
	each := min(len(l.plugs()), 1000)*seconds("power_wait", 0) + seconds("power_timeout", usualPowerTimeout) +
		seconds("login_timeout", usualLoginTimeout) + seconds("shell_timeout", usualShellTimeout)
	own := seconds("delay", 0) + seconds("timeout", 0) + (1+retries)*each
	return agentTimeout + time.Duration(min(own, 30*24*3600))*time.Second
}

func (l line) kind() conf.FenceKind { return conf.AgentKind(l.agent) }
