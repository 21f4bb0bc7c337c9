// Package fence fences nodes by running fence agents. Like fenced in RHCS, it runs the devices of a
// method in order, and all of them must succeed (docs/dev/rhcs/cman.md, "Fencing semantics").
//
// The package does not delay, retry or log. Its callers decide which method is tried next, which member
// runs it, and whether a success is trusted. Agents receive all parameters, including passwords, only on
// standard input, under the names that the installed agent uses. Secrets are redacted from errors.
package fence

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// ErrUndefined means that the node has no such fence method. The caller can only wait for
// fence_ack_manual or for the node to return.
var ErrUndefined = errors.New("no fence method is defined")

// ErrManual means that an administrator must fence the node, because the method uses the built-in agent
// fence_manual.
var ErrManual = cluster.ErrManual

// Fencer runs fence agents. The zero value is ready for use, and its methods are safe for concurrent use.
// A Fencer caches the agents' metadata.
type Fencer struct {
	// Path is the search path for agents, in the format of $PATH. The default is $PATH followed by
	// /usr/sbin and /sbin.
	Path string
	// StateDir is cmand's state directory, and Local is the ID of this node. They are used to select and
	// verify fence_scsi keys (scsi.go), and are not needed for reading metadata.
	StateDir string
	Local    cluster.NodeID
	// KeyFile overrides the file in which fence_scsi records this host's key.
	KeyFile string
	// Logins keeps the checks from locking the account of a BMC.
	Logins Logins
	// Redfish logs in to a Redfish service, and returns the UUID of its system. It is nil in the commands, which start
	// faster without an HTTP client.
	Redfish func(context.Context, RedfishLogin) (uuid string, err error)

	known sync.Map // metadata cache: *Metadata, keyed by agent file
	turns sync.Map // locks: chan struct{}, keyed by fencedevice name or by agent file; see Fencer.turn
}

// Method fences node with the method that has the given zero-based index. It runs the method's devices in
// file order until one fails. It returns the attempts even after a failure, with their fields By and At
// unset.
//
// If the method could succeed without fencing the node, for example because its last action is "status", or
// is "on" without an earlier "off", Method fails before it runs any device.
//
// selfFence applies to the agent fence_watchdog, which must be the only device in its method. It is the
// longest time that the fenced node takes to reset itself after losing quorum. 0 means that the node has
// not announced a watchdog, and the method then fails.
//
// Method may take minutes; cancel ctx to kill the agent. The error wraps ErrUndefined if there is no such
// method, ErrManual for fence_manual, and an *AgentError in most other cases.
func (f *Fencer) Method(ctx context.Context, cfg *conf.Config, node cluster.NodeID, index int, selfFence time.Duration) ([]cluster.Attempt, error) {
	return f.method(ctx, cfg, node, index, selfFence, false)
}

func (f *Fencer) method(ctx context.Context, cfg *conf.Config, node cluster.NodeID, index int, selfFence time.Duration, leaveOff bool) ([]cluster.Attempt, error) {
	n, m, err := methodOf(cfg, node, index)
	if err != nil {
		return nil, err
	}
	if len(m.Devices) == 0 {
		return nil, fmt.Errorf("cannot fence %s: method %q has no device", n.Name, m.Name)
	}
	lines, at, err := f.lines(ctx, cfg, n.Name, m.Devices)
	if err == nil {
		at, err = noFencing(lines)
	}
	if err != nil {
		lines = lines[at : at+1]
	} else if last := len(lines) - 1; leaveOff {
		lines[last] = lines[last].asking("off")
	}
	var attempts []cluster.Attempt
	for _, l := range lines {
		if err == nil {
			err = f.cut(ctx, cfg, n.Name, l, selfFence)
		}
		attempts = append(attempts, l.attempt(m.Name, err))
		if err != nil {
			return attempts, fmt.Errorf("cannot fence %s: method %q, %s: %w", n.Name, m.Name, l, err)
		}
	}
	return attempts, nil
}

// methodOf returns a node and its fence method with the given index.
func methodOf(cfg *conf.Config, node cluster.NodeID, index int) (*conf.Node, *conf.FenceMethod, error) {
	n := cfg.NodeByID(node)
	switch {
	case n == nil:
		return nil, nil, fmt.Errorf("cannot fence node %d: not in cluster.conf", node)
	case index < 0 || index >= len(n.Fence):
		return nil, nil, fmt.Errorf("cannot fence %s: %w", n.Name, ErrUndefined)
	}
	return n, &n.Fence[index], nil
}

// lines returns a line (the input for one agent run) for each device of a method. After an error, the last
// returned line is the invalid one, and the int result is its index.
func (f *Fencer) lines(ctx context.Context, cfg *conf.Config, victim string, devices []conf.Device) ([]line, int, error) {
	var lines []line
	meta := f.metadata(ctx)
	for i, d := range devices {
		l, err := readLine(cfg, victim, d, meta)
		lines = append(lines, l)
		if err == nil && l.kind() == conf.FenceWatchdog && len(devices) > 1 {
			err = errors.New("this agent must be the only device in its method")
		}
		if err != nil {
			return lines, i, err
		}
	}
	return lines, 0, nil
}

// cut executes one device of a method. It runs the agent, or for fence_watchdog waits until the victim
// must have reset itself.
func (f *Fencer) cut(ctx context.Context, cfg *conf.Config, victim string, l line, selfFence time.Duration) error {
	switch {
	case l.kind() == conf.FenceManual:
		return ErrManual
	case l.kind() != conf.FenceWatchdog:
		return f.run(ctx, l, cfg, nil)
	case selfFence <= 0:
		return fmt.Errorf("%s had no armed watchdog when it was last seen", victim)
	}
	reset := time.NewTimer(selfFence)
	defer reset.Stop()
	select {
	case <-reset.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Unfence runs all <unfence> devices of node, and continues after a failure. It succeeds if all of them
// succeed, or if the node has none. It does not add action="on"; the configuration must set that.
func (f *Fencer) Unfence(ctx context.Context, cfg *conf.Config, node cluster.NodeID) ([]cluster.Attempt, error) {
	n := cfg.NodeByID(node)
	if n == nil {
		return nil, fmt.Errorf("cannot unfence node %d: not in cluster.conf", node)
	}
	// UpgradeKeys must run before UnfencedFile is first created. Otherwise a new node would be mistaken for
	// one that registered its SCSI key under an earlier release.
	if err := f.UpgradeKeys(cfg); err != nil {
		return nil, fmt.Errorf("cannot unfence %s: %w", n.Name, err)
	}
	var attempts []cluster.Attempt
	var failed []error
	meta := f.metadata(ctx)
	for _, d := range n.Unfence {
		l, err := readLine(cfg, n.Name, d, meta)
		if err == nil {
			err = l.program()
		}
		if action := l.action(); err == nil && action != "on" {
			err = fmt.Errorf("action %q does not unfence; set action=\"on\"", action)
		}
		if err == nil {
			err = f.run(ctx, l, cfg, nil)
		}
		attempts = append(attempts, l.attempt("", err))
		if err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", l, err))
		}
	}
	if err := errors.Join(failed...); err != nil {
		return attempts, fmt.Errorf("cannot unfence %s: %w", n.Name, err)
	}
	return attempts, nil
}

// OnTarget reports whether any agent in a node's <unfence> must run on that node itself, according to its
// metadata. An example is fence_scsi, which registers the node's key with the disks.
func (f *Fencer) OnTarget(ctx context.Context, cfg *conf.Config, n conf.Node) bool {
	meta := f.metadata(ctx)
	return slices.ContainsFunc(n.Unfence, func(d conf.Device) bool {
		l, err := readLine(cfg, n.Name, d, meta)
		return err == nil && l.meta != nil && l.meta.action("on").OnTarget
	})
}

// attempt returns the cluster.Attempt that describes this fence agent invocation, with the result err.
func (l line) attempt(method string, err error) cluster.Attempt {
	a := cluster.Attempt{Method: method, Device: l.device, Agent: l.agent}
	if err != nil {
		a.Error = err.Error()
	}
	return a
}

// is reports whether the agent has the given name, ignoring its directory.
func (l line) is(name string) bool { return l.name() == name }

func (l line) name() string { return filepath.Base(l.agent) }

// program returns an error if the agent is built in, and nil if it is an executable.
func (l line) program() error {
	if l.kind().BuiltIn() {
		return errors.New("this built-in agent supports neither status nor unfencing")
	}
	return nil
}
