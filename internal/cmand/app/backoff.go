package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"fangnetz/internal/host/corosync"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/timing"
	"fangnetz/internal/sys/atomicfile"
)

// backoff is the file that says that this node was in the way of the others'
// ring: how often in a row, and since its last change; it is gone after a boot.
// Each try to come back costs the others a ring, so each waits longer.
type backoff string

// maxBackoff limits the doubling of the pause.
const maxBackoff = 10 * time.Minute

// count reads the file.
func (b backoff) count() (n int, since time.Time) {
	info, err := os.Stat(string(b))
	text, rerr := os.ReadFile(string(b))
	if errors.Join(err, rerr) != nil {
		return 0, time.Time{}
	}
	n, _ = strconv.Atoi(strings.TrimSpace(string(text)))
	return max(n, 1), info.ModTime()
}

// unchangedSince tells whether a file is unchanged since before the last try: no administrator
// has put another one in its place, as the log asks for.
func (b backoff) unchangedSince(file string) bool {
	n, since := b.count()
	var now unix.Stat_t
	return n > 0 && unix.Stat(file, &now) == nil && time.Unix(now.Ctim.Unix()).Before(since)
}

// note adds one.
func (b backoff) note() error {
	n, _ := b.count()
	return atomicfile.WriteFile(string(b), fmt.Appendln(nil, n+1), 0o644)
}

// joined takes the outcome of a try.
func (b backoff) joined(err error, log *slog.Logger) {
	var outside *corosync.SplitRingError
	var ferr error
	switch {
	case errors.As(err, &outside):
		ferr = b.note()
	case err == nil:
		ferr = removeIfExists(string(b))
	}
	if ferr != nil {
		log.Warn("cannot update the backoff file; the delay before the next join may be wrong", "err", ferr)
	}
}

// wait waits until the next try is due. Two nodes that do not hear each other do
// not try at the same time. The pause begins at first and doubles with each failure.
func (b backoff) wait(ctx context.Context, local cluster.NodeID, first time.Duration, log *slog.Logger) error {
	n, since := b.count()
	if n == 0 {
		return nil
	}
	limit := max(maxBackoff, first)
	pause := min(limit, first<<min(n-1, 6))
	left := time.Until(since.Add(pause + time.Duration(local%8)*2*time.Second))
	left = min(left, limit) // whatever the clock has done
	if left <= 0 {
		return nil
	}
	log.Warn("delaying the join, because this node prevented the other nodes from forming a membership", "times", n, "for", left.Round(time.Second))
	over, look := time.After(left), time.NewTicker(time.Second)
	defer look.Stop()
	for {
		select {
		case <-over:
			return nil
		case <-look.C:
			if n, _ := b.count(); n == 0 { // an administrator has removed the file
				return nil
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// ring is the daemon's view of a corosync.
type ring struct {
	*corosync.Corosync
	backoff backoff
}

// Leave stops corosync, and with it the daemon. A corosync without a token cannot exit
// cleanly, so having to kill it is not an error.
func (r ring) Leave(ctx context.Context) error {
	noted := r.backoff.note()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timing.CorosyncExit)
	defer cancel()
	if err := r.Stop(ctx); !errors.Is(err, context.DeadlineExceeded) {
		return errors.Join(noted, err)
	}
	return noted
}
