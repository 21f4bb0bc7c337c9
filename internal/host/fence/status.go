package fence

import (
	"context"
	"errors"
	"strings"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/proc"
)

// Status queries the status of every device in the method with the given zero-based index, in file order.
// It ignores the configured actions, and switches nothing. The error wraps ErrUndefined if there is no
// such method. The failure of a device is reported in its DeviceState.
func (f *Fencer) Status(ctx context.Context, cfg *conf.Config, node cluster.NodeID, method int) ([]cluster.DeviceState, error) {
	n, m, err := methodOf(cfg, node, method)
	if err != nil {
		return nil, err
	}
	var all []cluster.DeviceState
	meta := f.metadata(ctx)
	for i, d := range m.Devices {
		l, err := readLine(cfg, n.Name, d, meta)
		s := cluster.DeviceState{Attempt: l.attempt(m.Name, nil), Exit: -1}
		s.NoStatus = err == nil && l.kind() == conf.FenceWatchdog
		if err == nil && !s.NoStatus {
			err = l.program()
		}
		if err == nil && !s.NoStatus {
			m, _ := meta(l.agent)
			s.NoStatus = m.lacksStatus()
		}
		if err == nil && !s.NoStatus {
			if err = f.checkLogin(ctx, cfg.Resolve(*m)[i]); err == nil {
				s.On, s.Exit, err = f.power(ctx, l.asking("status"), cfg)
			} else {
				s.Exit, s.Rejected = 1, true // as the agent would report it
			}
		}
		if err != nil {
			s.Error = err.Error()
		}
		all = append(all, s)
	}
	return all, nil
}

// lacksStatus reports whether the agent lists its actions and "status" is not among them, as with
// fence_kdump.
func (m *Metadata) lacksStatus() bool {
	return m != nil && len(m.Actions) > 0 && m.action("status").Name == ""
}

// FabricFenced reports whether any device in a node's <unfence> has the status off, which means that the node
// has lost the access that unfencing granted. Devices that do not respond are ignored.
func (f *Fencer) FabricFenced(ctx context.Context, cfg *conf.Config, node cluster.NodeID) bool {
	n := cfg.NodeByID(node)
	if n == nil {
		return false
	}
	meta := f.metadata(ctx)
	for _, d := range n.Unfence {
		l, err := readLine(cfg, n.Name, d, meta)
		if err == nil {
			err = l.program()
		}
		if err != nil {
			continue
		}
		if on, _, err := f.power(ctx, l.asking("status"), cfg); err == nil && !on {
			return true
		}
	}
	return false
}

// power runs one fence agent invocation, l, whose action must be status. It returns the power state and the
// agent's exit status.
func (f *Fencer) power(ctx context.Context, l line, cfg *conf.Config) (on bool, exit int, err error) {
	out := proc.Head(64 << 10)
	err = f.run(ctx, l, cfg, out)
	if failed, ok := errors.AsType[*AgentError](err); ok {
		exit = failed.Status
	}
	switch {
	case (exit == 0 || exit == 2) && strings.Contains(strings.ToLower(out.String()), "status: off"):
		return false, exit, nil
	case err != nil:
		return false, exit, err
	}
	return true, exit, nil
}
