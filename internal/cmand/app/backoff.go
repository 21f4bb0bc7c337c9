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

// backoff is the path of a file that counts how many times in a row this node prevented the other nodes
// from forming a membership. The file's modification time is the time of the last failure. A reboot removes
// the file. Each attempt to rejoin disrupts the membership of the other nodes, so the delay grows with each
// failure.
type backoff string

// maxBackoff limits the doubling of the delay.
const maxBackoff = 10 * time.Minute

// count returns the number of consecutive failures and the time of the last one, or 0 if the backoff file
// cannot be read.
func (b backoff) count() (n int, since time.Time) {
	info, err := os.Stat(string(b))
	text, rerr := os.ReadFile(string(b))
	if errors.Join(err, rerr) != nil {
		return 0, time.Time{}
	}
	n, _ = strconv.Atoi(strings.TrimSpace(string(text)))
	return max(n, 1), info.ModTime()
}

// unchangedSince reports whether a failure is recorded and `file` (cluster.conf) has not changed since the
// last one. After a failure, the log asks the administrator to replace that file.
func (b backoff) unchangedSince(file string) bool {
	n, since := b.count()
	var now unix.Stat_t
	return n > 0 && unix.Stat(file, &now) == nil && time.Unix(now.Ctim.Unix()).Before(since)
}

// note records one more failure.
func (b backoff) note() error {
	n, _ := b.count()
	return atomicfile.WriteFile(string(b), fmt.Appendln(nil, n+1), 0o644)
}

// joined records the outcome of a join attempt. It counts a failure if a node was reachable but formed no
// membership with this one. Success resets the count, and other errors leave it unchanged.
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

// wait blocks until the next join attempt is due. `first` is the delay after one failure; the delay doubles
// with each failure. An offset by node ID keeps two nodes that cannot reach each other from trying at the
// same time.
func (b backoff) wait(ctx context.Context, local cluster.NodeID, first time.Duration, log *slog.Logger) error {
	n, since := b.count()
	if n == 0 {
		return nil
	}
	limit := max(maxBackoff, first)
	pause := min(limit, first<<min(n-1, 6))
	left := time.Until(since.Add(pause + time.Duration(local%8)*2*time.Second))
	left = min(left, limit) // the clock may have been set back
	if left <= 0 {
		return nil
	}
	log.Warn("delaying the join, because this node prevented the other nodes from forming a membership", "times", n, "for", left.Round(time.Second))
	over, poll := time.After(left), time.NewTicker(time.Second)
	defer poll.Stop()
	for {
		select {
		case <-over:
			return nil
		case <-poll.C:
			if n, _ := b.count(); n == 0 { // an administrator has removed the file
				return nil
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// ring is the corosync driver that the daemon uses, extended so that leaving the membership delays the next
// join.
type ring struct {
	*corosync.Corosync
	backoff backoff
}

// Leave records a failure and stops corosync, which also stops the daemon. corosync cannot exit cleanly while
// no Totem token circulates, so having to kill it is not an error.
func (r ring) Leave(ctx context.Context) error {
	noted := r.backoff.note()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timing.CorosyncExit)
	defer cancel()
	if err := r.Stop(ctx); !errors.Is(err, context.DeadlineExceeded) {
		return errors.Join(noted, err)
	}
	return noted
}
