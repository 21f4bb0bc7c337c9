package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
)

// A fence agent can report success while the victim keeps running, for example when it is
// configured with the wrong outlet. The manager detects that while the victim is a member.
// For a victim outside the membership, the fencing node holds the result back until the
// victim stops sending on the cluster network.

// Network observes the cluster network (package corosync).
type Network interface {
	// Reaches reports whether a node is in this node's membership, and whether packets arrive from it.
	Reaches(ctx context.Context, node cluster.NodeID) (inRing, heard bool, err error)
	// ReachedRecently is like Reaches, but answers at once if the node has already been silent for as long.
	ReachedRecently(ctx context.Context, node cluster.NodeID) (inRing, heard bool, err error)
}

// Listen checks whether the victim of a fence operation sends packets.
type Listen struct {
	rgmanager.Fence
	result   *rgmanager.Fenced // the success that is held back; nil while the agent runs
	deadline time.Time         // for the victim to fall silent
}

func (a Listen) String() string { return fmt.Sprintf("listen for node %d", a.Victim) }

// listened is the result of a Listen.
type listened struct {
	rgmanager.Event // nil: it is never multicast
	member, heard   bool
	err             error
}

func (x *Executor) listen(ctx context.Context, a Listen) (l listened) {
	switch {
	case x.Network == nil:
	case a.result == nil:
		l.member, l.heard, l.err = x.Network.Reaches(ctx, a.Victim)
	default:
		l.member, l.heard, l.err = x.Network.ReachedRecently(ctx, a.Victim)
	}
	return l
}

// beginFence runs a fence method. It listens for the victim meanwhile, because a dead node may
// boot again before a slow agent returns. A fabric-fenced node may keep sending.
func (c *Core) beginFence(a rgmanager.Fence) {
	t := c.task(a, "")
	t.unverified = !a.Fabric
	c.fencing[a.Op] = t
	c.start(t)
	if t.unverified {
		c.start(c.task(Listen{Fence: a}, ""))
	}
}

// holdForVerification reports whether the result of a fence method is a success that must be
// verified first, and begins the verification.
func (c *Core) holdForVerification(t *Task, a rgmanager.Fence, ev rgmanager.Event) bool {
	result, ok := ev.(rgmanager.Fenced)
	if !ok || result.Error != "" || !t.unverified || c.fencing[a.Op] != t {
		return false
	}
	c.start(c.task(Listen{Fence: a, result: &result, deadline: c.now.Add(c.timeouts().Confirm)}, ""))
	return true
}

// listened handles the result of a Listen. An error from corosync never counts as silence.
func (c *Core) listened(a Listen, l listened) {
	t := c.fencing[a.Op]
	if t == nil {
		return // the fence operation was cancelled
	}
	if a.result == nil {
		t.unverified = l.err != nil || l.heard
		return
	}
	result := *a.result
	if mayRunOutside := l.err != nil || l.heard && !l.member; mayRunOutside {
		if c.now.Before(a.deadline) {
			c.start(c.task(a, ""))
			return
		}
		result.Error = "the agent reported success, but the node still answers on the cluster network"
		if l.err != nil {
			result.Error = "the agent reported success, but that cannot be verified: " + l.err.Error()
		}
		if result.Attempts = slices.Clone(result.Attempts); len(result.Attempts) > 0 {
			result.Attempts[len(result.Attempts)-1].Error = result.Error
		}
		c.log(slog.LevelWarn, "fencing failed", "node", a.Victim, "err", result.Error)
	}
	delete(c.fencing, a.Op)
	c.multicast(c.stamped(a.Fence, result))
}
