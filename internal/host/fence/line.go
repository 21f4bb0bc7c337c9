package fence

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"fangnetz/internal/model/conf"
)

// line is a device line, as its agent is to read it.
type line struct {
	device string
	agent  string      // name or path; empty when the device is not defined
	attrs  []conf.Attr // in order; where a name comes twice agents take the last
	meta   *Metadata   // nil: not known
	hide   []string    // what must not be seen
}

func (l line) String() string {
	if l.agent == "" {
		return fmt.Sprintf("device %q", l.device)
	}
	return fmt.Sprintf("device %q, agent %s", l.device, l.agent)
}

// readLine makes what the agent of d reads: the device's own attributes, the
// victim's name unless they give one, the fencedevice's attributes with the
// agent among them; old names become today's. Nothing else is left out when it
// comes twice (cman, "Fencing semantics"). With an error the line has as much
// as could be known.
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
		if l.meta, err = meta(fd.Agent); starved(err) { // what it has names for is not known
			return l, err
		}
		// an agent without metadata gets the names unchanged
	}
	l.attrs = slices.Clone(d.Attrs)
	named := func(a conf.Attr) bool { return strings.Contains(a.Key+"="+a.Value, "nodename=") }
	if !slices.ContainsFunc(d.Attrs, named) {
		l.attrs = append(l.attrs, conf.Attr{Key: "nodename", Value: victim})
	}
	l.attrs = l.meta.translate(append(l.attrs, fd.Attrs...))
	l.attrs = slices.DeleteFunc(slices.Clone(l.attrs), func(a conf.Attr) bool { return l.saysNo(a.Key) || l.leftBlank(a) })
	for _, a := range l.attrs {
		if strings.ContainsAny(a.Key+a.Value, "\n\r\x00") {
			return l, fmt.Errorf("the value of %q contains a line break", a.Key)
		}
	}
	return l, nil
}

// input is what the agent reads, one name=value a line.
func (l line) input() string {
	var b strings.Builder
	for _, a := range l.attrs {
		fmt.Fprintf(&b, "%s=%s\n", a.Key, a.Value)
	}
	return b.String()
}

// asking is l with another action.
func (l line) asking(action string) line {
	l.attrs = slices.DeleteFunc(slices.Clone(l.attrs), func(a conf.Attr) bool { return a.Key == "action" || a.Key == "option" })
	l.attrs = append(l.attrs, conf.Attr{Key: "action", Value: action})
	return l
}

// value is what the agent takes for any of these names, the last one given.
func (l line) value(names ...string) (string, bool) {
	for _, a := range slices.Backward(l.attrs) {
		if slices.Contains(names, a.Key) {
			value := strings.TrimSpace(a.Value)
			if len(value) > 1 && value[0] == '"' && value[len(value)-1] == '"' {
				value = strings.TrimSpace(value[1 : len(value)-1]) // agents take the quotes off
			}
			return value, true
		}
	}
	return "", false
}

// isOn tells what the agent takes a boolean attribute for.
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

// saysNo reports whether a boolean attribute is off, as it is without a word.
// Agents take most of them for on as soon as they are named: with version="0"
// they print their version, with missing_as_off="0" what is missing is off.
func (l line) saysNo(name string) bool {
	p := l.meta.parameter(name)
	value, _ := l.value(name)
	return p != nil && p.Type == "boolean" && conf.IsNo(value) && !conf.IsYes(p.Default)
}

// action is what the agent will do, in lower case.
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

// plugs are the plugs that the run switches; one empty name if none is given.
func (l line) plugs() []string {
	separator, _ := l.value("plug_separator")
	if separator == "" {
		separator = ","
	}
	plug, _ := l.value("plug", "port")
	return strings.Split(plug, separator)
}

// harmless are actions that cut nothing off, whatever the agent; on is another
// matter.
var harmless = []string{"status", "monitor", "list", "list-status", "metadata", "meta-data", "validate-all", "manpage", "diag"}

// noFencing says which of a method's lines makes the success of all worthless,
// and why: the last action for one of its plugs cuts nothing off.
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

// talksOnly names a switch that has the agent print something and end, with
// success.
func (l line) talksOnly() string {
	for _, name := range []string{"help", "version", "usage"} {
		if l.isOn(name) {
			return name
		}
	}
	return ""
}

// The usual times of agents, seconds: within agent_timeout there is room for
// these.
const (
	usualPowerTimeout = 20
	usualLoginTimeout = 5
	usualShellTimeout = 3
)

// limit is how long one run may take: agent_timeout, and what the agent's own
// attributes, or its own defaults, have it wait,
//
//	delay + timeout + (1 + retry_on) ×
//	(plugs × power_wait + what is above 20 of power_timeout, 5 of login_timeout, 3 of shell_timeout)
//
// seconds, the agent switching off once and on up to retry_on times.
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
