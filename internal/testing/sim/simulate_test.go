package sim

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

// TestKept plays what once went wrong. Below a file's first line may stand what must happen
// (`# wants: TEXT`) or must not (`# never: TEXT`), as -play shows it.
func TestKept(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no schedules: %v", err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			var trace strings.Builder
			if err := read(t, file).Run(func(_ int64, node cluster.NodeID, what string) { fmt.Fprintln(&trace, node, what) }); err != nil {
				t.Error(err)
			}
			reported := trace.String()
			text, _ := os.ReadFile(file)
			for line := range strings.Lines(string(text)) {
				line = strings.TrimSpace(line)
				if want, ok := strings.CutPrefix(line, "# wants: "); ok && !strings.Contains(reported, want) {
					t.Errorf("it never happens: %s", want)
				}
				if never, ok := strings.CutPrefix(line, "# never: "); ok && strings.Contains(reported, never) {
					t.Errorf("it happens: %s", never)
				}
			}
		})
	}
}

func read(t *testing.T, file string) *Schedule {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	p, err := Parse(string(text))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// TestPlanted holds the bugs that planted.sh plants to the code of today.
func TestPlanted(t *testing.T) {
	prereq.Programs(t, "patch")
	patches, err := filepath.Glob("testdata/planted/*.patch")
	if err != nil || len(patches) < 10 {
		t.Fatalf("%d patches: %v", len(patches), err)
	}
	for _, p := range patches {
		patch := exec.Command("patch", "--dry-run", "-s", "-p1", "-F", "3", "-d", "../../..", "-i", filepath.Join("internal/testing/sim", p))
		if out, err := patch.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", p, err, out)
		}
	}
}

// TestScheduleFile reads back what is written.
func TestScheduleFile(t *testing.T) {
	for seed := range uint64(200) {
		make := []func(uint64) *Schedule{New, NewServices}[seed%2]
		want := make(seed).String()
		p, err := Parse(want)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if got := p.String(); got != want {
			t.Errorf("seed %d is read back as\n%s\nwant\n%s", seed, got, want)
		}
	}
	for _, text := range []string{"", "seed x\n----\n", "seed 1\n<cluster\n----\n", New(1).String() + "x down node1\n"} {
		if _, err := Parse(text); err == nil {
			t.Errorf("%q is read without an error", text)
		}
	}
}
