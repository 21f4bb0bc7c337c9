package fence

import (
	"context"
	"fmt"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// rebootsByOffAndOn reports whether the line's action is a reboot that consists of the agent's
// own off and on. That is so in fence_action of the fence agents' Python library, which adds the
// parameter retry_on to every agent. fence_virt and fence_xvm do not use the library.
func (l line) rebootsByOffAndOn() bool {
	if l.action() != "reboot" || l.meta.parameter("retry_on") == nil || l.meta.Fabric() {
		return false
	}
	for _, action := range []string{"off", "on", "reboot", "status"} {
		if l.meta.action(action).Name == "" {
			return false
		}
	}
	cycles := strings.EqualFold(l.setting("method"), "cycle")
	_, cutsNetwork := l.value("network_fencing", "network-fencing") // fence_azure_arm
	staysOff := l.setting("retry_on") == "0" || cutsNetwork || l.is("fence_evacuate")
	return !cycles && !staysOff
}

// setting is the value of a parameter, or the agent's default.
func (l line) setting(name string) string {
	value, given := l.value(name)
	if p := l.meta.parameter(name); !given && p != nil {
		return p.Default
	}
	return value
}

// lastLine reads the last device of a method. Only its reboot can be split without changing
// the order of the method's steps. The line is zero if there is no such device.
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

// Splits reports whether PowerOff followed by PowerOn does the same as Method.
func (f *Fencer) Splits(ctx context.Context, cfg *conf.Config, node cluster.NodeID, index int) bool {
	l, err := f.lastLine(ctx, cfg, node, index)
	return err == nil && l.rebootsByOffAndOn()
}

// PowerOff is Method with the action off for the last device.
func (f *Fencer) PowerOff(ctx context.Context, cfg *conf.Config, node cluster.NodeID, index int) ([]cluster.Attempt, error) {
	return f.method(ctx, cfg, node, index, 0, true)
}

// PowerOn runs the action on for the last device of a method that Splits, and reports whether it did.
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
