package sim

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

// previous is a replica of the previous release in a process of its own.
type previous struct {
	in  *json.Encoder
	out *json.Decoder
}

// previousInput and previousAnswer are what testdata/previous/replica reads and writes.
type (
	previousInput struct {
		Begins   cluster.NodeID
		Config   string
		Delivery cluster.Delivery
		Now      time.Time
	}
	previousAnswer struct {
		Applied uint64
		State   json.RawMessage
		Warn    []string
		Fatal   string
	}
)

// buildPrevious builds its program.
func buildPrevious(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	out, err := exec.Command("../../../testdata/previous/checkout", dir).CombinedOutput()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok && failed.ExitCode() == 3 {
		t.Skip(prereq.NoHistory + string(out))
	} else if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	source, err := filepath.Abs("../../../testdata/previous/replica/main.go")
	if err != nil {
		t.Fatal(err)
	}
	main := filepath.Join(dir, "cmd/replica/main.go")
	if err := errors.Join(os.Mkdir(filepath.Dir(main), 0o755), os.Symlink(source, main)); err != nil {
		t.Fatal(err)
	}
	build := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-o", "replica", "./cmd/replica")
	build.Dir = dir
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return filepath.Join(dir, "replica")
}

func startPrevious(t *testing.T, program string) *previous {
	t.Helper()
	cmd := exec.Command(program)
	in, err1 := cmd.StdinPipe()
	out, err2 := cmd.StdoutPipe()
	cmd.Stderr = os.Stderr
	if err := errors.Join(err1, err2, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { in.Close(); cmd.Wait() })
	return &previous{json.NewEncoder(in), json.NewDecoder(out)}
}

func (p *previous) ask(t *testing.T, in previousInput) (got previousAnswer) {
	t.Helper()
	if err := errors.Join(p.in.Encode(in), p.out.Decode(&got)); err != nil {
		t.Fatalf("the previous release's replica: %v", err)
	}
	for _, text := range append(got.Warn, got.Fatal) {
		if strings.Contains(text, "differs") || strings.Contains(text, "cannot") {
			t.Errorf("the previous release says: %s", text)
		}
	}
	return got
}

// indented is a state in lines.
func indented(state []byte) []string {
	var b bytes.Buffer
	_ = json.Indent(&b, state, "", " ") // what is no JSON differs as it is
	return strings.Split(b.String(), "\n")
}

// TestPreviousRelease has replicas of the previous release, built from its source, take
// all that is delivered to the nodes of that release in clusters that are being upgraded:
// what they know must be the same as here, byte for byte, after each event. The
// nodes of this release have the same state at the end (I4).
func TestPreviousRelease(t *testing.T) {
	program := buildPrevious(t)
	replicas, compared := map[cluster.NodeID]*previous{}, 0
	for seed := uint64(1); seed <= shortened(few/20) && !t.Failed(); seed++ {
		p := newUpgrade(seed)
		lives := map[cluster.NodeID]*process{}
		p.taken = func(at *process, d cluster.Delivery) {
			id := at.h.ID
			if at.h.release != releases["older"] || t.Failed() {
				return
			}
			if replicas[id] == nil {
				replicas[id] = startPrevious(t, program)
			}
			if lives[id] != at {
				lives[id] = at
				replicas[id].ask(t, previousInput{Begins: id, Config: at.core.Text()})
			}
			got := replicas[id].ask(t, previousInput{Delivery: d, Now: at.h.s.time()})
			if got.State == nil || !at.core.InStep() || at.core.Applied() != got.Applied {
				return
			}
			compared++
			if want, err := at.core.Manager().Snapshot(); err != nil || !bytes.Equal(got.State, want) {
				t.Errorf("seed %d, node %d at %d ms: after event %d the previous release (-) and this one (+) know: %v\n%s",
					seed, id, at.h.s.now, got.Applied, err, cmp.Diff(indented(got.State), indented(want)))
			}
		}
		if err := p.Run(nil); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
	if t.Logf("%d states compared", compared); compared < 20*int(shortened(few/20)) {
		t.Errorf("only %d states were compared", compared)
	}
}
