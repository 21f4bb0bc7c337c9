package fence

import (
	"context"
	"fmt"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// rebootsByOffAndOn reports whether the agent invocation l is a reboot that the agent implements by switching
// the power off and on. The function fence_action in the fence agents' Python library works that way. Versions
// of an agent that use the library are recognized by the parameter retry_on, which the library adds.
func (l line) rebootsByOffAndOn() bool {
	if !conf.SwitchesPower(l.agent) || l.action() != "reboot" || l.meta.parameter("retry_on") == nil {
		return false
	}
	for _, action := range []string{"off", "on", "reboot", "status"} {
		if l.meta.action(action).Name == "" {
			return false
		}
	}
	cycles := strings.EqualFold(l.setting("method"), "cycle")
	staysOff := l.setting("retry_on") == "0"
	return !cycles && !staysOff
}

// setting returns the configured value of a parameter, or else the agent's default.
func (l line) setting(name string) string {
	value, given := l.value(name)
	if p := l.meta.parameter(name); !given && p != nil {
		return p.Default
	}
	return value
}

// lastLine returns the agent invocation for the last device of a fence method, or the zero value if there is
// none. Only the reboot of the last device can be split into off and on without reordering the method's steps.
func (f *Fencer) lastLine(ctx context.Context, cfg *conf.Config, node cluster.NodeID, index int) (line, error) {
	n, m, err := methodOf(cfg, node, index)
	if err != nil || len(m.Devices) == 0 {
		return line{}, nil
	}
	meta := f.metadata(ctx)
	l, err := readLine(cfg, n.Name, m.Devices[len(m.Devices)-1], meta)
	if err == nil && l.program() == nil && l.action() == "reboot" {
		_, err = meta(l.agent)
	}
	return l, err
}

// Splits reports whether a fence method ends in a reboot that can be split into off and on, so that
// PowerOff followed by PowerOn does the same as Fencer.Method.
func (f *Fencer) Splits(ctx context.Context, cfg *conf.Config, node cluster.NodeID, index int) bool {
	l, err := f.lastLine(ctx, cfg, node, index)
	return err == nil && l.rebootsByOffAndOn()
}

// PowerOff is like Method, but uses the action "off" for the last device.
func (f *Fencer) PowerOff(ctx context.Context, cfg *conf.Config, node cluster.NodeID, index int) ([]cluster.Attempt, error) {
	return f.method(ctx, cfg, node, index, 0, true)
}

// PowerOn runs the action "on" for the last device of a method for which Splits is true. It reports
// whether it ran the agent.
func (f *Fencer) PowerOn(ctx context.Context, cfg *conf.Config, node cluster.NodeID, index int) (ran bool, err error) {
	l, err := f.lastLine(ctx, cfg, node, index)
	if ran = err == nil && l.rebootsByOffAndOn(); ran {
		err = f.run(ctx, l.asking("on"), cfg, nil)
	}
	if err != nil {
		return ran, fmt.Errorf("%s: %w", l, err)
	}
	return ran, nil
}
