package daemon

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"fangnetz/internal/api/server"
	"fangnetz/internal/api/wire"
	"fangnetz/internal/core/local"
	"fangnetz/internal/core/rgmanager"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/atomicfile"
	"fangnetz/internal/sys/proc"
	"fangnetz/internal/sys/wait"
)

const (
	holdFormat = 1
	// maxHolds limits the holds of a node, each of which has a thread and a file.
	maxHolds = 256
	// occupancyPoll is the interval at which a hold or a disk move asks whether the cluster still works on its VM.
	occupancyPoll = 100 * time.Millisecond
)

// storedHold is the file of a hold in the runtime directory, from which the next cmand continues it.
type storedHold struct {
	Format int
	local.Hold
	Process proc.Identity
}

// holder serves clusvcadm --hold. The client replaces itself with the command, so a hold follows its process.
type holder struct {
	*link
	dir       string
	disks     DiskMover // may be nil
	inherited []storedHold
	count     atomic.Int32
}

// inheritHolds returns the holds of an earlier cmand.
func (h *holder) inheritHolds() (holds []local.Hold) {
	entries, _ := os.ReadDir(h.dir) // it is missing until the first hold
	for _, e := range entries {
		var s storedHold
		text, _ := os.ReadFile(filepath.Join(h.dir, e.Name()))
		if json.Unmarshal(text, &s) == nil && s.Format == holdFormat && s.ID == e.Name() {
			h.inherited, holds = append(h.inherited, s), append(holds, s.Hold)
		}
	}
	return holds
}

// Hold implements wire.ToolBackend.
func (h *holder) Hold(ctx context.Context, r wire.Hold, pid int) (wire.Answer, error) {
	process, err := proc.Identify(pid)
	switch {
	case r.Seconds < 0 || r.Seconds > wire.MaxHold:
		return wire.Answer{}, &wire.Refusal{Code: wire.Invalid, Message: fmt.Sprintf("the time limit %d is not between 1 and %d seconds", r.Seconds, wire.MaxHold)}
	case err != nil:
		return wire.Answer{}, fmt.Errorf("cannot see the calling process: %w", err)
	case h.count.Load() >= maxHolds:
		return wire.Answer{}, &wire.Refusal{Code: wire.TooMany, Message: fmt.Sprintf("this node already has %d holds", maxHolds)}
	}
	s, user, first := storedHold{Format: holdFormat, Process: process}, server.Caller(ctx), false
	limit := time.Duration(cmp.Or(r.Seconds, wire.DefaultHold)) * time.Second
	answer, err := h.whenUnoccupied(ctx, r.Service, limit, func(now time.Time) []local.Effect {
		s.Hold = local.Hold{ID: rand.Text(), Service: r.Service, By: fmt.Sprintf("%s (process %d)", h.userAtNode(user), pid), Until: now.Add(limit)}
		first = h.core.Busy(r.Service) == ""
		return h.core.AddHold(now, s.Hold)
	})
	if err != nil || answer.Result != cluster.Success {
		return answer, err
	}
	text, err := json.Marshal(s)
	if err = errors.Join(err, os.MkdirAll(h.dir, 0o700), atomicfile.Replace(filepath.Join(h.dir, s.ID), text, 0o600)); err != nil {
		h.log.Warn("the hold would not outlast a restart of cmand", "service", r.Service, "err", err)
	}
	go h.followHold(s)
	if first { // a backup tool may have defined its old checkpoints again
		answer.Problem = h.disks.DropBrokenCheckpoints(ctx, strings.TrimPrefix(r.Service, "vm:"))
	}
	return answer, nil
}

// ReportBackup implements wire.ToolBackend.
func (d *Daemon) ReportBackup(ctx context.Context, r cluster.BackupReport) (wire.Answer, error) {
	reply, err := d.request(ctx, func(id string) rgmanager.Event {
		return rgmanager.BackupReported{ID: id, From: d.self, BackupReport: r}
	})
	return wire.Answer{Result: reply.Result, Problem: reply.Problem}, err
}

// followHold ends a hold when its process exits. The core itself applies the time limit.
func (h *holder) followHold(s storedHold) {
	h.count.Add(1)
	defer h.count.Add(-1)
	ctx := context.Background()
	s.Process.AwaitExit(ctx)
	h.runOnLoop(ctx, func() []local.Effect { return h.core.EndHold(time.Now(), s.Hold) })
	os.Remove(filepath.Join(h.dir, s.ID))
}

// whenUnoccupied waits for at most `limit` while the cluster works on a VM. If the VM then runs on this node, it calls
// `occupy` on the loop, before any move can begin.
func (l *link) whenUnoccupied(ctx context.Context, service string, limit time.Duration, occupy func(time.Time) []local.Effect) (a wire.Answer, _ error) {
	attempt := func() []local.Effect {
		now := time.Now()
		if a.Result, a.Owner, a.Problem = l.core.Occupancy(now, service); a.Result != cluster.Success {
			return nil
		}
		return occupy(now)
	}
	for end := time.Now().Add(limit); l.runOnLoop(ctx, attempt); {
		if a.Result != cluster.TryAgain || !time.Now().Before(end) || wait.Sleep(ctx, occupancyPoll) != nil {
			return a, nil
		}
	}
	return a, errStopping
}
