package daemon

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"time"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/sys/atomicfile"
	"fangnetz/internal/sys/wait"
)

// proofFile stores the real fence tests that this node has made.
type proofFile struct{ path, bootID string }

const proofFormat = 1

type storedProofs struct {
	Format int
	Tests  map[string]cluster.FenceTest
	// Pending is the wiring whose test began at the time At, in the boot BootID. If the host has booted since, the
	// method has switched the tester itself.
	Pending string `json:",omitempty"`
	At      int64
	BootID  string
}

func (f proofFile) load() (map[string]cluster.FenceTest, error) {
	text, err := os.ReadFile(f.path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	var s storedProofs
	switch err = cmp.Or(err, json.Unmarshal(text, &s)); {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", f.path, err)
	case s.Format != proofFormat:
		return nil, fmt.Errorf("%s has the unknown format %d", f.path, s.Format)
	case s.Pending == "":
		return s.Tests, nil
	case s.BootID == f.bootID: // only cmand has ended
		return s.Tests, f.save(context.Background(), s.Tests, "")
	}
	return withTest(s.Tests, s.Pending, cluster.FenceTest{At: s.At, Problem: "the node that ran the agent went down"}), nil
}

func (f proofFile) save(ctx context.Context, tests map[string]cluster.FenceTest, pending string) error {
	return saveInTime(ctx, f.path, storedProofs{proofFormat, tests, pending, time.Now().Unix(), f.bootID})
}

// saveInTime writes a value as JSON, and abandons a write that hangs.
func saveInTime[T storedProofs | storedIdentities](ctx context.Context, path string, value T) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, answerTime, errors.New("the write of "+path+" hangs"))
	defer cancel()
	_, err = wait.Call(ctx, func(context.Context) (any, error) { return nil, atomicfile.WriteFile(path, text, 0o644) })
	return err
}

// withTest returns a copy of tests with one more result.
func withTest(tests map[string]cluster.FenceTest, wiring string, t cluster.FenceTest) map[string]cluster.FenceTest {
	all := map[string]cluster.FenceTest{}
	maps.Copy(all, tests)
	all[wiring] = t
	return all
}
