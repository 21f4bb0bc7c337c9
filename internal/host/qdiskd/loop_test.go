package qdiskd

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
)

// host runs the loop of node 1 on a disk in memory, in synctest's time.
type host struct {
	requests chan request
	stop     func()

	mu       sync.Mutex
	disk     qdisk.Contents
	fault    func() error // runs before each heartbeat
	voting   bool
	outdated bool
	resets   int
}

func (h *host) with(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
}

func startHost(t *testing.T, q conf.QuorumDisk) *host {
	return startHostIn(t, q, qdisk.Ring{Seq: 1, Members: qdisk.SetOf(1, 2)}, nil, standIn{})
}

func startHostIn(t *testing.T, q conf.QuorumDisk, ring qdisk.Ring, fault func() error, s standIn, adjust ...func(*drivers)) *host {
	h, boot := &host{requests: make(chan request), fault: fault}, time.Now().Add(-time.Hour)
	q.Interval, q.Timeout, q.VoteTimeout, q.SyncTimeout, q.MinScore = time.Second, 4*time.Second, 10*time.Second, 10*time.Second, 1
	rings := make(chan qdisk.Ring, 1)
	rings <- ring
	l := newLoop(qdisk.Settings{QuorumDisk: q, Local: 1, NodeVotes: map[cluster.NodeID]int{1: 1, 2: 1}}, slog.New(slog.DiscardHandler), drivers{
		rings: rings, requests: h.requests, standIn: s,
		now:        func() time.Duration { return time.Since(boot) },
		poll:       func(_ qdisk.Ring, cast bool) error { h.with(func() { h.voting = cast }); return nil },
		voters:     func(qdisk.Set) qdisk.Set { return 0 },
		unregister: func() { h.with(func() { h.voting = false }) },
		outdated:   func() (is bool) { h.with(func() { is = h.outdated }); return is },
		reset:      func(string) { h.with(func() { h.resets++ }) },
		beat: func(own *qdisk.Block) (b heartbeat) {
			b.Start, b.Wrote = time.Since(boot), own
			var fault func() error
			if h.with(func() { fault = h.fault }); fault != nil {
				b.err = fault()
			}
			h.with(func() {
				if own != nil && b.err == nil {
					h.disk.Blocks[1] = *own
				}
				if h.voting && !(s.unused && s.paired) && !h.disk.Blocks[1].Claim {
					t.Error("the node votes without a claim on the disk")
				}
				b.Read, b.End = h.disk, time.Since(boot)
			})
			return b
		},
	})
	for _, change := range adjust {
		change(&l.drivers)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := l.run(ctx); err != nil {
			t.Error(err)
		}
	})
	h.stop = func() { cancel(); wg.Wait() }
	t.Cleanup(h.stop)
	time.Sleep(2500 * time.Millisecond)
	return h
}

func (h *host) ask(r request) reply {
	r.reply = make(chan reply, 1)
	h.requests <- r
	return <-r.reply
}

func TestDiskFailure(t *testing.T) {
	hang := func() error { time.Sleep(20 * time.Second); return nil }
	fail := func() error { return errors.New("input/output error") }
	for name, c := range map[string]struct {
		conf      conf.QuorumDisk
		fault     func() error
		votesAt7s bool
		resets    int
	}{
		"hang":             {conf.QuorumDisk{}, hang, true, 0},
		"errors":           {conf.QuorumDisk{Paranoid: true}, fail, true, 0},
		"max_error_cycles": {conf.QuorumDisk{MaxErrorCycles: 2}, fail, false, 0},
		"io_timeout":       {conf.QuorumDisk{IOTimeout: true}, fail, true, 1},
		"paranoid":         {conf.QuorumDisk{Paranoid: true}, hang, true, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := startHost(t, c.conf)
			h.with(func() { h.fault = c.fault })
			time.Sleep(7 * time.Second)
			if s := h.ask(request{}).Status; s.Voting != c.votesAt7s || s.Problem == "" {
				t.Errorf("%s, after 7 s: %+v", name, s)
			}
			time.Sleep(5 * time.Second)
			if h.ask(request{}).Status.Voting || h.ask(request{Sync: true, EpochStamp: cluster.EpochStamp{Epoch: 5}}).Error == "" {
				t.Errorf("%s: the node still votes, or confirms an epoch", name)
			}
			h.with(func() { h.fault = nil })
			time.Sleep(time.Minute)
			h.with(func() {
				if !h.voting || h.resets != c.resets || h.disk.Blocks[1].Epoch != 5 {
					t.Errorf("%s, after the repair: voting %v, %d resets, %+v", name, h.voting, h.resets, h.disk.Blocks[1])
				}
			})
		})
	}
}

func TestOnlyAStopGivesUpTheVote(t *testing.T) {
	for _, restart := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			h := startHost(t, conf.QuorumDisk{})
			h.ask(request{Sync: true, EpochStamp: cluster.EpochStamp{Epoch: 3}})
			h.with(func() {
				if h.outdated = restart; h.disk.Blocks[1].Epoch != 3 {
					t.Error("the epoch was confirmed before it was written")
				}
			})
			time.Sleep(2 * time.Second)
			h.stop()
			if b := h.disk.Blocks[1]; h.voting != restart || b.Claim != restart || b.Epoch != 3 {
				t.Errorf("restart %v: voting %v, %+v", restart, h.voting, b)
			}
		})
	}
}

func TestScoreboard(t *testing.T) {
	b, failed := newScoreboard(&conf.QuorumDisk{Heuristics: []conf.Heuristic{{Score: 1, TKO: 2}, {Score: 2, TKO: 9}}}), errors.New("exit status 1")
	for i, c := range []struct {
		heuristicResult
		log            string
		points, latest int
	}{
		{heuristicResult{0, nil}, "#1 UP", 1, 1},
		{heuristicResult{1, nil}, "#2 UP", 3, 3},
		{heuristicResult{0, failed}, "missed (1/2)", 3, 2},
		{heuristicResult{0, failed}, "DOWN (2/2)", 2, 2},
		{heuristicResult{1, context.DeadlineExceeded}, "Exceeded timeout", 0, 0},
		{heuristicResult{0, nil}, "#1 UP", 1, 1},
	} {
		if log := b.record(c.heuristicResult); !strings.Contains(log, c.log) || b.score() != (qdisk.Score{Known: i > 0, Points: c.points, Latest: c.latest}) {
			t.Errorf("step %d: %q, %+v", i, log, b.score())
		}
	}
}

func TestWrongDeviceIsNotWritten(t *testing.T) {
	path, data := t.TempDir()+"/disk", bytes.Repeat([]byte("data"), 1<<15)
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	h := newDiskAccess(&conf.QuorumDisk{Device: path}).beat(&qdisk.Block{Node: 1})
	if after, _ := os.ReadFile(path); h.err == nil || !bytes.Equal(after, data) {
		t.Errorf("error %v, unchanged %v", h.err, bytes.Equal(after, data))
	}
}
