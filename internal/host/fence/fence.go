// Package fence cuts nodes off by running fence agents, as fenced did: the
// devices of a method in order, all of which must succeed (cman, "Fencing
// semantics").
//
// It neither delays, repeats nor logs; which method is tried next, by which
// member, and whether its success is believed is decided elsewhere. What an
// agent needs to know, passwords included, reaches it on standard input alone,
// under the names that it knows today, and errors are cleaned of secrets.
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

// ErrUndefined says that the node has no such fence method: nothing can be
// done but to wait for fence_ack_manual or for the node itself.
var ErrUndefined = errors.New("no fence method is defined")

// ErrManual says that it is an administrator's turn: the method's agent is
// fence_manual, which is no program.
var ErrManual = cluster.ErrManual

// Agents that are no programs.
const (
	manual   = "fence_manual"   // an administrator
	watchdog = "fence_watchdog" // the node itself, which resets itself without quorum
)

// Fencer runs agents. The zero Fencer is ready for use, by many at a time; one
// that is kept knows the agents' metadata.
type Fencer struct {
	// Path is where agents are looked for, as $PATH is written; empty: $PATH,
	// then /usr/sbin and /sbin.
	Path string
	// StateDir is cmand's state directory and Local its node. They select and verify
	// fence_scsi keys (scsi.go), and are not needed for reading metadata.
	StateDir string
	Local    cluster.NodeID
	// KeyFile overrides the file in which fence_scsi records this host's key.
	KeyFile string

	known sync.Map // *Metadata, by file
	turns sync.Map // chan struct{}, by what serves one at a time
}

// Method fences node by its method of that index, from 0: its devices in file
// order until one fails. The attempts, also those of a failure, lack By and At.
//
// A method whose success would not mean that the node is cut off, because its
// last word is status or on, fails before anything is run.
//
// selfFence is for the agent fence_watchdog, which must be its method's only
// device: how long node may take to reset itself when it has lost its quorum;
// 0: it has not announced that it would, and the method fails.
//
// It may take minutes; cancel ctx to kill the agent. The error is or wraps
// ErrUndefined (no such method), ErrManual, or mostly an *AgentError.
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

// methodOf returns a node and its method of that index.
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

// lines reads all devices of a method. With an error, the last line is the
// one at fault, and its index is returned.
func (f *Fencer) lines(ctx context.Context, cfg *conf.Config, victim string, devices []conf.Device) ([]line, int, error) {
	var lines []line
	meta := f.metadata(ctx)
	for i, d := range devices {
		l, err := readLine(cfg, victim, d, meta)
		lines = append(lines, l)
		if err == nil && l.is(watchdog) && len(devices) > 1 {
			err = errors.New("this agent must be the only device in its method")
		}
		if err != nil {
			return lines, i, err
		}
	}
	return lines, 0, nil
}

// cut does what one device of a method is for.
func (f *Fencer) cut(ctx context.Context, cfg *conf.Config, victim string, l line, selfFence time.Duration) error {
	switch {
	case l.is(manual):
		return ErrManual
	case !l.is(watchdog):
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

// Unfence runs all unfence devices of node, also after a failure; it succeeds
// when all did. A node without any needs none. Nothing adds action=on.
func (f *Fencer) Unfence(ctx context.Context, cfg *conf.Config, node cluster.NodeID) ([]cluster.Attempt, error) {
	n := cfg.NodeByID(node)
	if n == nil {
		return nil, fmt.Errorf("cannot unfence node %d: not in cluster.conf", node)
	}
	if err := f.UpgradeKeys(cfg); err != nil { // must precede the first UnfencedFile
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

// OnTarget reports whether an agent of a node's <unfence> says that only the
// node itself can run it, as those do that register its path to the storage.
func (f *Fencer) OnTarget(ctx context.Context, cfg *conf.Config, n conf.Node) bool {
	meta := f.metadata(ctx)
	return slices.ContainsFunc(n.Unfence, func(d conf.Device) bool {
		l, err := readLine(cfg, n.Name, d, meta)
		return err == nil && l.meta != nil && l.meta.action("on").OnTarget
	})
}

// attempt is the record of a run of l that ended with err.
func (l line) attempt(method string, err error) cluster.Attempt {
	a := cluster.Attempt{Method: method, Device: l.device, Agent: l.agent}
	if err != nil {
		a.Error = err.Error()
	}
	return a
}

// is reports whether the agent has that name, wherever it lies.
func (l line) is(name string) bool { return l.name() == name }

func (l line) name() string { return filepath.Base(l.agent) }

// program says that an agent is none.
func (l line) program() error {
	if l.is(manual) || l.is(watchdog) {
		return errors.New("this built-in agent supports neither status nor unfencing")
	}
	return nil
}
