package main

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/wiretest"
)

// stopping is a fake cmand whose guest shuts down when `shown` is closed.
type stopping struct {
	fakeCmand
	shown chan bool
}

func (s *stopping) Act(context.Context, wire.Action) (wire.Answer, error) {
	select {
	case <-s.shown:
	case <-time.After(time.Minute):
	}
	return wire.Answer{}, nil
}

func (s *stopping) Watch(ctx context.Context, emit func(wire.Event) error) error {
	slow := &cluster.Incident{Kind: cluster.IncidentStopping, Cause: "a cause"}
	for _, incident := range []*cluster.Incident{{Kind: cluster.IncidentImpaired}, nil, slow, slow} {
		if err := emit(wire.Event{Status: cluster.Status{Services: []cluster.Service{{Name: "vm:web", Incident: incident}}}}); err != nil {
			return err
		}
	}
	<-ctx.Done()
	return nil
}

func TestLongStopIsExplainedOnATerminal(t *testing.T) {
	const begun, notice = "Local machine disabling vm:web...", "\r\nvm:web is stopping: a cause.\r\n"
	for name, want := range map[string]struct{ terminal, pipe string }{
		"both streams": {begun + notice + begun + "Success\r\n", ""},
		"only stderr":  {notice, begun + "Success\n"},
	} {
		t.Run(name, func(t *testing.T) {
			s := &stopping{shown: make(chan bool)}
			s.Rgmanager.Reachable = true
			wiretest.Serve(t, s, true)
			master, slave := terminal(t)
			seen := make(chan string, 1)
			go func() {
				var text []byte
				for buffer := make([]byte, 1); !strings.HasSuffix(string(text), notice); text = append(text, buffer...) {
					if _, err := master.Read(buffer); err != nil {
						break
					}
				}
				close(s.shown)
				rest, _ := io.ReadAll(master)
				seen <- string(text) + string(rest)
			}()
			var pipe strings.Builder
			c := fixed()
			c.stdout, c.stderr = slave, slave
			if want.pipe != "" {
				c.stdout = &pipe
			}
			status := c.run(t.Context(), []string{"clusvcadm", "-d", "vm:web"})
			slave.Close()
			if got := <-seen; status != 0 || got != want.terminal || pipe.String() != want.pipe {
				t.Errorf("status %d, terminal %q, pipe %q; want 0, %q", status, got, &pipe, want)
			}
		})
	}
}
