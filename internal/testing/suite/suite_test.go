package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// stubbed runs the suite with the stubs in testdata/bin.
func stubbed(t *testing.T, fault string, args ...string) (status int, output, calls string) {
	t.Helper()
	bin, err := filepath.Abs("testdata/bin")
	if err != nil {
		t.Fatal(err)
	}
	log := filepath.Join(t.TempDir(), "calls")
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	t.Setenv("FAULT", fault)
	t.Setenv("CALLS", log)
	t.Chdir("../../..")
	var out strings.Builder
	status = run(args, &out)
	logged, _ := os.ReadFile(log) // absent if nothing ran
	return status, out.String(), string(logged)
}

func TestAnyFaultFailsTheRun(t *testing.T) {
	for fault, want := range map[string]string{
		"flaky":    "fenced the wrong node",
		"crash":    "fatal error: concurrent map writes",
		"late":     "panic: late",
		"killed":   "internal/model/conf (did not finish)",
		"silent":   "internal/testing/lab TestA (did not finish)",
		"status":   "exit status 1",
		"compile":  "undefined: x",
		"empty":    "no tests found",
		"list":     "Failed:\n  go list",
		"skip":     "Skipped (needs root):\n  fangnetz/internal/api/wire TestDisk\n",
		"packages": "Failed:\n  make packages",
	} {
		t.Run(fault, func(t *testing.T) {
			status, out, calls := stubbed(t, fault)
			if status != 1 || !strings.Contains(out, want) {
				t.Errorf("exit status %d; want 1 and %q in:\n%s", status, want, out)
			}
			if strings.Count(calls, "start fangnetz/internal/testing/lab TestB") > 1 {
				t.Errorf("a test was rerun:\n%s", calls)
			}
		})
	}
}

func TestSummary(t *testing.T) {
	status, out, _ := stubbed(t, "")
	for _, want := range []string{
		"Slowest tests:\n   42.0s  fangnetz/internal/",
		"Skipped (the previous release is missing: shallow):\n  fangnetz/internal/api/wire TestPrevious\n",
		"make test-long runs 3 more tests",
		"PASS: 17 tests ran, 3 skipped",
	} {
		if status != 0 || !strings.Contains(out, want) {
			t.Errorf("exit status %d; want 0 and %q in:\n%s", status, want, out)
		}
	}
}

func TestUnitTestsComeFirst(t *testing.T) {
	_, _, calls := stubbed(t, "")
	before, _, _ := strings.Cut(calls, "start fangnetz/internal/testing/lab")
	for _, want := range []string{"units fangnetz/internal/model/conf", "units fangnetz/internal/api/wire"} {
		if !strings.Contains(before, want) {
			t.Errorf("want %q before the first lab test in:\n%s", want, calls)
		}
	}
}

func TestRaceRunsOnlyConcurrentPackages(t *testing.T) {
	status, out, calls := stubbed(t, "", "-race")
	for _, want := range []string{"race fangnetz/internal/api/wire", "start fangnetz/internal/host/corosync"} {
		if status != 0 || !strings.Contains(calls, want) {
			t.Errorf("exit status %d; want 0 and %q in:\n%s%s", status, want, calls, out)
		}
	}
	if strings.Contains(calls, "model/conf") || strings.Contains(calls, "testing/") {
		t.Errorf("want no sequential package in:\n%s", calls)
	}
}

func TestRaceDetectorIsTheDefault(t *testing.T) {
	for pkg, want := range map[string]bool{
		"internal/core/rgmanager": false, "internal/model/conf": false, "internal/testing/lab": false,
		"internal/model/confine": true, "internal/cmand/daemon": true, "cmd/ccs": true,
	} {
		if got := needsRace(module + pkg); got != want {
			t.Errorf("needsRace(%s) = %t; want %t", pkg, got, want)
		}
	}
}

func TestQueueIsBoundedAndStartsWithSlowTests(t *testing.T) {
	_, _, calls := stubbed(t, "", "-jobs=1")
	got := ""
	for line := range strings.Lines(calls) {
		if action, test, ok := strings.Cut(line, "fangnetz/internal/testing/lab Test"); ok {
			got += action + test
		}
	}
	if want := "start Story\nend Story\nstart A\nend A\nstart B\nend B\nstart C\nend C\n"; got != want {
		t.Errorf("the lab ran:\n%swant:\n%s", got, want)
	}
}

func TestUnitRunsNoQueueAndMaySkip(t *testing.T) {
	if status, out, calls := stubbed(t, "skip", "-unit"); status != 0 || strings.Contains(calls, "start ") || strings.Contains(out, "internal/testing/lab") {
		t.Errorf("exit status %d, calls %q:\n%s", status, calls, out)
	}
}

func TestSelection(t *testing.T) {
	status, out, calls := stubbed(t, "", "-run", "Story|B$")
	if started := strings.Count(calls, "start "); status != 0 || started != 6 || strings.Contains(calls, "TestA") {
		t.Errorf("exit status %d; want 0, and two tests in each of three packages:\n%s%s", status, calls, out)
	}
}

func TestSlowTestsRunSeparately(t *testing.T) {
	const slowTest = "start fangnetz/internal/testing/lab TestGenkey"
	const simulated = "units " + simulation
	t.Run("regular", func(t *testing.T) {
		if _, _, calls := stubbed(t, ""); strings.Contains(calls, slowTest) || strings.Contains(calls, simulated) || !strings.Contains(calls, "regressions "+simulation) {
			t.Errorf("want the regression schedules, and no slow test in:\n%s", calls)
		}
	})
	status, _, calls := stubbed(t, "packages", "-slow")
	if status != 0 || strings.Count(calls, "start ") != 1 || !strings.Contains(calls, slowTest) || !strings.Contains(calls, simulated) {
		t.Errorf("exit status %d; want 0, no packages, and only the slow test and the simulation in:\n%s", status, calls)
	}
}

func TestInvalidSelection(t *testing.T) {
	if status, out, _ := stubbed(t, "", "-run", "("); status != 1 || !strings.Contains(out, "missing closing )") {
		t.Errorf("exit status %d; want 1 and the syntax error in:\n%s", status, out)
	}
}
