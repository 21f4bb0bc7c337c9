package sim

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"fangnetz/internal/model/cluster"
	"fangnetz/internal/testing/prereq"
)

// TestKept plays what once went wrong. Below a file's first line may stand what must happen
// (`# wants: TEXT`) or must not (`# never: TEXT`), as -play shows it. The texts of all
// `# then: TEXT` lines must occur in their order. A schedule needs a `wants` or `then` line, or a mutant, because
// it would otherwise pass when a change of timing keeps it from its situation.
func TestKept(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no schedules: %v", err)
	}
	finders := mutantFinders(t)
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			if text, _ := os.ReadFile(file); !reachAssertion.Match(text) && !finders[strings.TrimSuffix(filepath.Base(file), ".txt")] {
				t.Error(`the schedule has no "# wants:" or "# then:" line, and no mutant is "Found by: kept" it`)
			}
			playKept(t, file, read(t, file))
			for seed := range *timings {
				t.Run(fmt.Sprint(seed+1), func(t *testing.T) {
					p := read(t, file)
					p.Seed = seed + 1
					playKept(t, file, p)
				})
			}
		})
	}
}

// TestOpen keeps the list of known failures true. A schedule that passes now belongs among the kept ones.
func TestOpen(t *testing.T) {
	files, _ := filepath.Glob("testdata/open/*.txt") // the pattern is valid
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			if text, _ := os.ReadFile(file); !strings.Contains(string(text), "Judgement: ") {
				t.Error("the schedule has no judgement")
			}
			if read(t, file).Run(nil) == nil {
				t.Error("the schedule passes; check that it still reaches its situation, and move it to testdata")
			}
		})
	}
}

var (
	reachAssertion = regexp.MustCompile(`(?m)^# (wants|then): \S`)
	foundByKept    = regexp.MustCompile(`(?m)^Found by: kept (\S+)`)
)

// mutantFinders returns the names of the kept schedules that find a mutant.
func mutantFinders(t *testing.T) map[string]bool {
	patches, _ := filepath.Glob("testdata/planted/*.patch")
	names := map[string]bool{}
	for _, patch := range patches {
		text, _ := os.ReadFile(patch)
		if found := foundByKept.FindSubmatch(text); found != nil {
			names[string(found[1])] = true
			if _, err := os.Stat("testdata/" + string(found[1]) + ".txt"); err != nil {
				t.Errorf("%s names a missing schedule: %v", patch, err)
			}
		}
	}
	return names
}

var timings = flag.Uint64("timings", 0, "also run each kept schedule with this many other seeds")

func playKept(t *testing.T, file string, p *Schedule) {
	var trace strings.Builder
	if err := p.Run(func(_ int64, node cluster.NodeID, what string) { fmt.Fprintln(&trace, node, what) }); err != nil {
		t.Error(err)
	}
	reported := trace.String()
	rest := reported
	text, _ := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if want, ok := strings.CutPrefix(line, "# wants: "); ok && !strings.Contains(reported, want) {
			t.Errorf("it never happens: %s", want)
		}
		if never, ok := strings.CutPrefix(line, "# never: "); ok && strings.Contains(reported, never) {
			t.Errorf("it happens: %s", never)
		}
		if next, ok := strings.CutPrefix(line, "# then: "); ok {
			if _, rest, ok = strings.Cut(rest, next); !ok {
				t.Errorf("it does not happen in that order: %s", next)
			}
		}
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
		want := generators[int(seed)%len(generators)].schedule(seed).String()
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

func TestGivenFileRuns(t *testing.T) {
	text := "seed 1\n" + defaultSettings(2, 1, "/witness").text() + "----\n"
	p, err := Parse(strings.Replace(text, "<totem ", `<totem consensus="777" `, 1))
	if err != nil {
		t.Fatal(err)
	}
	s, err := p.play(nil)
	if active := s.inStep().core.Text(); err != nil || active != p.settings.file || !strings.Contains(active, "777") {
		t.Errorf("the cluster runs %s: %v", active, err)
	}
	for old, changed := range map[string]string{
		`<device name="bmc1"`: `<device name="bmc1" delay="5"`, "<totem ": `<totem join="60" `, "<clusternodes>": "<dlm/><clusternodes>",
		`name="node2"`: `name="host2"`, "fence_ipmilan": "fence_kdump",
	} {
		if _, err := Parse(strings.Replace(text, old, changed, 1)); err == nil || !strings.Contains(err.Error(), "cannot apply") {
			t.Errorf("with %s: %v; want a refusal", changed, err)
		}
	}
}
