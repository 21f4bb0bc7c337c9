package resource

import (
	"context"
	"os"
	"path/filepath"
	"testing"
)

const noServices = `<cluster name="c" config_version="2"><rm/></cluster>`

func TestEveryAdditionStopsTheService(t *testing.T) {
	s := newHosted(t)
	for _, restart := range []bool{false, false, true} {
		s.works(s.Settle(t.Context(), noServices))
		if restart {
			s.restart()
		}
		s.works(s.Settle(t.Context(), s.text(nested)))
		s.called("stop c, stop b, stop a")
	}
	s.restart()
	s.works(s.Settle(t.Context(), s.text(nested)))
	s.called("")
}

func TestSettledByPreviousRelease(t *testing.T) {
	s := newHosted(t)
	s.works(os.WriteFile(filepath.Join(s.Journal.dir, settledFile), nil, 0o600))
	s.works(s.Settle(t.Context(), s.text(nested)))
	s.called("")
}

func TestFailedInitialStop(t *testing.T) {
	for _, tc := range []struct {
		kind         string
		stop, status int
		blocks       bool
	}{
		{"site", 1, 0, true}, {"site", 1, 1, true}, {"site", 1, -1, true}, {"site", 5, 0, true},
		{"site", 1, 7, false}, {"site", 5, 1, false}, {"site", 1, 5, false},
		{"script", 1, 0, true}, {"script", 1, 4, true}, {"script", 1, 3, false}, {"script", 127, 127, false},
		{"ip", 1, 0, true}, {"fs", 1, -1, true}, {"apache", 1, 1, false},
	} {
		j, err := OpenJournal(t.TempDir())
		wants(t, "journal", err, "")
		h := NewHost(func(context.Context, Call) error {
			if tc.status == 0 {
				return nil
			}
			return &AgentError{Code: tc.status}
		}, j)
		if got := h.mayBeActive(t.Context(), Call{Type: tc.kind}, &AgentError{Code: tc.stop}); got != tc.blocks {
			t.Errorf("%+v: got %v", tc, got)
		}
	}
}

func TestBusyFileSystemCountsAsRunning(t *testing.T) {
	for _, mounted := range []bool{false, true} {
		j, err := OpenJournal(t.TempDir())
		wants(t, "journal", err, "")
		h := NewHost(func(_ context.Context, c Call) error {
			if c.Type == "fs" && (c.Action == "stop" || !mounted) {
				return &AgentError{Call: c, Code: 1, Cause: "refused"}
			}
			return nil
		}, j)
		h.Agents = func(context.Context) (Agents, error) { return shippedTypes(t), nil }
		text := `<cluster name="c" config_version="1"><rm><service name="s"><fs name="d" device="/dev/d" mountpoint="/d"/></service></rm></cluster>`
		wants(t, "settle", h.Settle(t.Context(), text), "")
		if (len(h.Running()) > 0) != mounted || h.Whole("service:s") {
			t.Errorf("mounted = %v: running %v, whole %v", mounted, h.Running(), h.Whole("service:s"))
		}
		if mounted {
			wants(t, "stop", h.Stop(t.Context(), "service:s", false), "refused")
		}
	}
}
