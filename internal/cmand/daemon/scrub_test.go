package daemon_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"fangnetz/internal/cmand/daemon"
	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/daemontest"
)

// A status_program that quotes its password is heard by all nodes, and nobody
// reads the password: not in the status, not in the history, not in its file.
func TestWhatAProgramSaysIsScrubbed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := daemontest.New(t, 2)
		defer c.Close()
		state := map[cluster.NodeID]string{}
		c.Adjust = func(id cluster.NodeID, o *daemon.Options) { state[id] = o.StateDir }
		c.World.Define("a", 1)
		for id := cluster.NodeID(1); id <= 3; id++ {
			c.Write(config(3, 1, `<vm name="a" status_program="PASSWORD=of-the-program /bin/check"/>`), id)
			c.Start(id)
		}
		c.Pass(30 * time.Second)
		c.World.Ail("a", cluster.Health{Detail: "running, unknown: status_program: login with of-the-program failed"})
		c.Pass(2 * time.Minute)
		for id := cluster.NodeID(1); id <= 3; id++ {
			entries, err := c.Node(id).History(t.Context(), "")
			if err != nil {
				t.Fatal(err)
			}
			st, err := c.Node(id).Status(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			told, err := json.Marshal([]any{entries, st})
			if err != nil {
				t.Fatal(err)
			}
			file, err := os.ReadFile(filepath.Join(state[id], "history"))
			if err != nil {
				t.Fatal(err)
			}
			for what, text := range map[string]string{"status and history": string(told), "file": string(file)} {
				if strings.Contains(text, "of-the-program") {
					t.Errorf("node %d: %s: %s", id, what, text)
				}
				if !strings.Contains(text, "login with *** failed") {
					t.Errorf("node %d: %s does not tell what the program said: %s", id, what, text)
				}
			}
		}
	})
}
