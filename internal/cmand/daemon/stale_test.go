package daemon_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"fangnetz/internal/api/wire"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/model/conf"
	"fangnetz/internal/testing/daemontest"
)

// Version 2 has come from /root/b.conf on node1. Version 3 lacks its change, and has one of its own.
func TestStaleUpdate(t *testing.T) {
	const a, mine = `<vm name="a"/>`, `<vm name="mine" autostart="0"/>`
	device := func(text string) string {
		return strings.Replace(text, "<rm", `<fencedevices><fencedevice name="pdu" agent="fence_apc"/></fencedevices><rm`, 1)
	}
	first, running, harmless := config(3, 1, a), config(3, 2, a+`<service name="b"/>`), config(3, 2, `<vm name="a" max_restarts="3"/>`)
	for name, tc := range map[string]struct {
		second     string
		from       cluster.NodeID
		base, file string
		refusal    string
		undone     string
	}{
		"a stale version":         {harmless, 2, "1", "c", "based on version 1, but version 2 is active. It would undo the later changes:\n  vm:a: max_restarts", ""},
		"a stale sum":             {harmless, 2, conf.Sum([]byte(first)), "c", "based on version 1", ""},
		"on purpose":              {running, 2, "2", "c", "", ""},
		"a restored value":        {harmless, 2, "", "c", "", "vm:a: max_restarts"},
		"a stopped service":       {config(3, 2, a+`<vm name="b" autostart="0"/>`), 2, "", "c", "", "vm:b added"},
		"a running service":       {running, 1, "", "/root/a.conf", "would stop service:b, by these changes:\n  service:b removed\n", ""},
		"a fence device":          {device(config(3, 2, a)), 2, "", "c", "", "fencedevice pdu added"},
		"a running VM":            {config(3, 2, a+`<vm name="b"/>`), 2, "", "c", "", "vm:b added"},
		"the same file":           {running, 1, "", "/root/b.conf", "would stop service:b, by these changes:\n  service:b removed\n", ""},
		"that name on other node": {running, 2, "", "/root/b.conf", "may be a copy of version 1", ""},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
				c.World.Define("b", 1)
				if got, err := c.Node(1).Update(t.Context(), "", "/root/b.conf", []byte(tc.second)); err != nil || got.Problem != "" || got.Faults != nil {
					t.Fatalf("version 2: %+v, %v", got, err)
				}
				c.Pass(10 * time.Second)
				got, err := c.Node(tc.from).Update(t.Context(), tc.base, tc.file, []byte(config(3, 3, a+mine)))
				undone := strings.Join(got.Undone, "\n")
				sameKind := (got.Problem == "") == (tc.refusal == "") && (undone == "") == (tc.undone == "")
				if err != nil || !sameKind || !strings.Contains(got.Problem, tc.refusal) || !strings.Contains(undone, tc.undone) {
					t.Errorf("version 3: %+v, %v; want the refusal %q, and %q undone", got, err, tc.refusal, tc.undone)
				}
				if active, _ := c.Node(3).Config(t.Context(), 0); (active.Version == 2) != (tc.refusal != "") {
					t.Errorf("version %d is active", active.Version)
				}
			})
		})
	}
}

// node3 has missed version 2, of which a copy is made. That copy resembles version 3 at least as much as version 1.
func TestCopyOfAVersionThatTheNodeHasMissed(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		const second = `<vm name="a"/><vm name="off" autostart="0"/>`
		c.World.Define("b", 1)
		c.Node(3).Leave()
		c.Pass(time.Minute)
		for i, vms := range []string{second, second + `<service name="b"/>`} {
			if got, err := c.Node(1).Update(t.Context(), "", "c", []byte(config(3, 2+i, vms))); err != nil || got.Problem != "" || got.Faults != nil {
				t.Fatalf("version %d: %+v, %v", 2+i, got, err)
			}
		}
		c.Start(3)
		c.Pass(time.Minute)
		got, err := c.Node(3).Update(t.Context(), "", "c", []byte(config(3, 4, second+`<vm name="mine" autostart="0"/>`)))
		if err != nil || !strings.Contains(got.Problem, "service:b removed\nRepeat") {
			t.Errorf("the copy: %+v, %v", got, err)
		}
	})
}

func TestOneOfTwoUpdatesOnOneBase(t *testing.T) {
	for gap := time.Duration(0); gap < 50*time.Millisecond; gap += 5 * time.Millisecond {
		bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
			var wg sync.WaitGroup
			var problems [2]string
			for i := range problems {
				wg.Go(func() {
					time.Sleep(time.Duration(i) * gap)
					text := config(3, 2+i, fmt.Sprintf(`<vm name="a"/><vm name="v%d" autostart="0"/>`, i))
					got, _ := c.Node(cluster.NodeID(1+i)).Update(t.Context(), "1", "c", []byte(text))
					problems[i] = got.Problem
				})
			}
			wg.Wait()
			if (problems[0] == "") == (problems[1] == "") {
				t.Errorf("%v apart: the refusals are %q; want one", gap, problems)
			}
		})
	}
}

// An administrator edits cluster.conf by hand, and a colleague's update overwrites it before ccs_tool update runs.
func TestUpdateOfTheOwnFileNamesTheReplacedEdit(t *testing.T) {
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		c.Write(config(3, 2, `<vm name="a"/><vm name="mine"/>`), 2)
		push(t, c, 1, 2, `<vm name="a" max_restarts="3"/>`)
		c.Pass(10 * time.Second)
		for _, named := range []bool{true, false} {
			got, err := c.Node(2).Update(t.Context(), "", c.ConfigFile(2), []byte(config(3, 2, `<vm name="a" max_restarts="3"/>`)))
			if err != nil || strings.Contains(strings.Join(got.Warnings, "\n"), "never activated: vm:mine added") != named {
				t.Errorf("%+v, %v; want the edit named: %v", got, err, named)
			}
		}
	})
}

// Version 2 has freed vm:b from its dependency on a disabled VM.
func TestStaleCopyThatStopsADependentVM(t *testing.T) {
	const off = `<vm name="a"/><vm name="off" autostart="0"/>`
	bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
		c.World.Define("b", 1)
		for i, b := range []string{`<vm name="b" depend="vm:off"/>`, `<vm name="b"/>`, `<vm name="b" depend="vm:off"/>`} {
			got, err := c.Node(1).Update(t.Context(), "", "c", []byte(config(3, 2+i, off+b)))
			if refused := strings.Contains(got.Problem, "would stop vm:b"); err != nil || refused != (i == 2) {
				t.Errorf("version %d: %+v, %v", 2+i, got, err)
			}
			c.Pass(10 * time.Second)
		}
	})
}

// Configuration management pushes from all hosts at once.
func TestSimultaneousPushes(t *testing.T) {
	for _, same := range []bool{true, false} {
		for gap := time.Duration(0); gap < 5*time.Second; gap = 4*gap + time.Millisecond {
			bubble(t, 3, 2, func(t *testing.T, c *daemontest.Cluster) {
				var wg sync.WaitGroup
				var answers [3]wire.UpdateAnswer
				for i := range answers {
					wg.Go(func() {
						time.Sleep(time.Duration(i) * gap)
						restarts := 1 + i
						if same {
							restarts = 1
						}
						answers[i], _ = c.Node(cluster.NodeID(1+i)).Update(t.Context(), "", "c", []byte(config(3, 2, fmt.Sprintf(`<vm name="a" max_restarts="%d"/>`, restarts))))
					})
				}
				wg.Wait()
				c.Pass(time.Second)
				entries, _ := c.Node(2).ConfigHistory(t.Context())
				winner := entries[len(entries)-1].Node
				for i, a := range answers {
					won := same || winner == fmt.Sprint("node", 1+i)
					if a.From != 1 || a.To != 2 || (a.Problem == "") != won || !won && !strings.Contains(a.Problem, "activated from "+winner) {
						t.Errorf("same file: %v, %v apart: node%d got %+v, and the history names %q", same, gap, 1+i, a, winner)
					}
				}
			})
		}
	}
}
