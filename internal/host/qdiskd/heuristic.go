package qdiskd

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"time"

	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/sys/proc"
)

// heuristicResult is the outcome of one execution of a heuristic's program.
type heuristicResult struct {
	index int
	err   error // context.DeadlineExceeded if the run timed out
}

// runHeuristic runs one heuristic periodically until ctx ends.
func runHeuristic(ctx context.Context, q *conf.QuorumDisk, index int, results chan<- heuristicResult) {
	h := q.Heuristics[index]
	for {
		next := time.After(h.Interval)
		limited, cancel := context.WithTimeout(ctx, q.HeuristicTimeout)
		// chrt keeps the program from inheriting real-time scheduling.
		err := proc.Run(limited, exec.Command("chrt", "--other", "0", "/bin/sh", "-c", h.Program))
		cancel()
		if ctx.Err() != nil {
			return
		}
		if errors.Is(err, proc.ErrUnkillable) {
			next = time.After(time.Minute) // do not pile up processes on hung storage
		}
		select {
		case results <- heuristicResult{index, err}:
		case <-ctx.Done():
		}
		select {
		case <-next:
		case <-ctx.Done():
		}
	}
}

// scoreboard adds up the heuristics' results.
type scoreboard struct {
	conf   *conf.QuorumDisk
	states []cluster.HeuristicStatus
}

func newScoreboard(q *conf.QuorumDisk) scoreboard {
	return scoreboard{q, make([]cluster.HeuristicStatus, len(q.Heuristics))}
}

// record applies a result. It returns a log message, or "" if there is nothing new to report.
func (b scoreboard) record(r heuristicResult) string {
	s, tko := &b.states[r.index], b.conf.Heuristics[r.index].TKO
	before := *s
	if r.err == nil {
		if *s = (cluster.HeuristicStatus{Up: true}); *s == before {
			return ""
		}
		return fmt.Sprintf("Heuristic: #%d UP", r.index+1)
	}
	timedOut := errors.Is(r.err, context.DeadlineExceeded)
	s.Misses++
	s.Up = s.Up && s.Misses < tko && !timedOut
	switch {
	case !before.Up && before.Misses > 0:
		return ""
	case timedOut:
		return fmt.Sprintf("Heuristic: #%d DOWN - Exceeded timeout of %.0f seconds", r.index+1, b.conf.HeuristicTimeout.Seconds())
	case s.Up:
		return fmt.Sprintf("Heuristic: #%d missed (%d/%d): %v", r.index+1, s.Misses, tko, r.err)
	}
	return fmt.Sprintf("Heuristic: #%d DOWN (%d/%d): %v", r.index+1, s.Misses, tko, r.err)
}

func (b scoreboard) score() qdisk.Score {
	if len(b.states) == 0 {
		return qdisk.Score{Known: true, Points: 1, Latest: 1}
	}
	score := qdisk.Score{Known: true}
	for i, s := range b.states {
		points := b.conf.Heuristics[i].Score
		score.Known = score.Known && (s.Up || s.Misses > 0)
		if s.Up {
			score.Points += points
		}
		if s.Up && s.Misses == 0 {
			score.Latest += points
		}
	}
	return score
}
