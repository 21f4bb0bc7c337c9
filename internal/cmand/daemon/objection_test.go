package daemon_test

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/daemontest"
)

const unchecked = "the node could not check the file within 30s; try again, or check its load, disks and agents"

// Every member is asked whether it can follow a configuration before one of them
// takes it; who cannot, or does not say, is named, and nothing has changed.
func TestMembersObject(t *testing.T) {
	answer := "" // node 3's
	adjust := func(id cluster.NodeID, o *daemon.Options) {
		o.Objections = func(ctx context.Context, _ *conf.Document) []string {
			answer := answer
			switch {
			case id != 3 || answer == "":
				return nil
			case answer == "silent":
				<-ctx.Done()
				return []string{"nobody knows"}
			case answer == "hung":
				time.Sleep(45 * time.Second) // in the kernel, whatever ctx says
			}
			return []string{answer, "and more"}
		}
	}
	bubbleWith(t, 3, 2, adjust, func(t *testing.T, c *daemontest.Cluster) {
		for _, answer = range []string{"hung", "silent", "cannot resolve node address \"x\""} {
			began := time.Now()
			a, err := c.Node(1).Update(t.Context(), "", "c", []byte(config(3, 2, "")))
			want := answer + "; and more"
			if answer == "silent" || answer == "hung" {
				want = unchecked
			}
			if err != nil || len(a.Nodes) != 1 || a.Nodes[0].Node != "node3" || a.Nodes[0].Problem != want || !strings.Contains(a.Problem, "nothing was changed") {
				t.Errorf("%s: %+v, %v; want node3's words", answer, a, err)
			}
			if took := time.Since(began); took > time.Minute {
				t.Errorf("%s: it took %v", answer, took)
			}
			c.Pass(time.Second)
			for id := cluster.NodeID(1); id <= 3; id++ {
				if text, err := os.ReadFile(c.ConfigFile(id)); err != nil || !strings.Contains(string(text), `config_version="1"`) {
					t.Errorf("%s: node %d has %s, %v", answer, id, text, err)
				}
				if _, err := os.Stat(c.ConfigFile(id) + "-update"); err == nil {
					t.Errorf("%s: node %d keeps what was refused", answer, id)
				}
			}
		}
		answer = "no"
		for id, q := range map[cluster.NodeID]struct{ text, want string }{
			3: {config(3, 2, ""), "no; and more"},
			1: {config(2, 2, ""), "Cannot remove node node3 while it is a member. Stop cmand on it first."},
			2: {config(3, 2, ""), ""},
		} {
			if against, err := c.Node(id).Objections(t.Context(), []byte(q.text)); err != nil || strings.Join(against, "; ") != q.want {
				t.Errorf("objections of node %d: %q, %v; want %q", id, against, err, q.want)
			}
		}
		answer = ""
		push(t, c, 1, 2, "")
	})
}

// What no running ring can follow is said with its place.
func TestUpdateThatTheRingCannotFollow(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		text := strings.Replace(config(3, 2, ""), "<clusternodes>", "<totem secauth=\"no\"/>\n<clusternodes>", 1)
		a, err := c.Node(2).Update(t.Context(), "", "c", []byte(text))
		if err != nil || len(a.Faults) != 1 || !strings.HasPrefix(a.Faults[0], "c:1:") || !strings.Contains(a.Faults[0], "<totem secauth>: using off instead of on takes effect only when all nodes have been stopped") {
			t.Errorf("update = %+v, %v", a, err)
		}
		push(t, c, 2, 2, "")
	})
}

func TestSlownessIsNoFaultOfTheFile(t *testing.T) {
	adjust := func(_ cluster.NodeID, o *daemon.Options) {
		o.Validate = func(context.Context, *conf.Document, *conf.Document, *cluster.Status, []cluster.Impact, bool) (_, _ conf.Faults) {
			time.Sleep(time.Minute)
			return nil, nil
		}
		o.Objections = func(ctx context.Context, _ *conf.Document) []string {
			<-ctx.Done()
			return []string{"no agent"}
		}
	}
	bubbleWith(t, 3, 2, adjust, func(t *testing.T, c *daemontest.Cluster) {
		text, busy := []byte(config(3, 2, "")), &wire.Refusal{Code: wire.Busy}
		if a, err := c.Node(1).Update(t.Context(), "", "c", text); err != nil || a.Faults != nil || a.From != 1 || a.To != 2 || !strings.Contains(a.Problem, unchecked) {
			t.Errorf("Update = %+v, %v; want a problem of the node", a, err)
		}
		if a, err := c.Node(1).Check(t.Context(), text); !errors.Is(err, busy) || a.Findings != nil {
			t.Errorf("Check = %+v, %v; want busy", a, err)
		}
		if against, err := c.Node(1).Objections(t.Context(), text); !errors.Is(err, busy) || against != nil {
			t.Errorf("Objections = %q, %v; want busy", against, err)
		}
		c.Pass(time.Minute)
	})
}
