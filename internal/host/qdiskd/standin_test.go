package qdiskd

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/host/qdisk"
	"fangnetz/internal/model/conf"
)

func TestStandIn(t *testing.T) {
	missing := func() error { return errors.New("no device has the label") }
	both, alone := qdisk.Ring{Seq: 1, Members: qdisk.SetOf(1, 2)}, qdisk.Ring{Seq: 2, Members: qdisk.SetOf(1)}
	for name, c := range map[string]struct {
		allowed bool
		log     string
		earlier qdisk.Ring // of an earlier process
		worked  bool       // the disk, in that process
		want    bool
	}{
		"the disk never worked":      {allowed: true, earlier: both, want: true},
		"without two_node":           {earlier: both},
		"the node has started alone": {allowed: true, earlier: alone},
		"the disk is lost":           {allowed: true, earlier: both, worked: true},
		"release 0.3 used the disk":  {allowed: true, earlier: both, log: "the quorum disk is available voting=true\n"},
	} {
		dir := t.TempDir()
		m, logFile := marks{filepath.Join(dir, "used"), filepath.Join(dir, "paired")}, filepath.Join(dir, "log")
		if err := os.WriteFile(logFile, []byte(c.log), 0o600); err != nil {
			t.Fatal(err)
		}
		synctest.Test(t, func(t *testing.T) {
			load := func() standIn { return loadStandIn(c.allowed, m, logFile, slog.New(slog.DiscardHandler)) }
			s := load()
			s.observe(len(c.earlier.Members.IDs()), false, false)
			s.observe(len(c.earlier.Members.IDs()), c.worked, false)
			synctest.Wait()
			h := startHostIn(t, conf.QuorumDisk{}, alone, missing, load())
			time.Sleep(time.Minute)
			if a := h.ask(request{Sync: true}); a.Status.Voting != c.want || (a.Error == "") != c.want {
				t.Errorf("%s: %+v; want a vote: %v", name, a, c.want)
			}
			if !c.want {
				return
			}
			h.with(func() { h.fault = nil })
			for range 30 {
				if time.Sleep(time.Second); !h.ask(request{}).Status.Voting {
					t.Fatalf("%s: the vote has a gap when the disk appears", name)
				}
			}
			h.with(func() { h.fault = missing })
			if time.Sleep(time.Minute); h.ask(request{}).Status.Voting || load().unused {
				t.Errorf("%s: the node stands in for a disk that has voted", name)
			}
		})
	}
}
