// Package prereq lets a test declare its tier and what it needs from the host. A missing
// prerequisite fails `make test`, but only skips the test in `make test-unit`, which passes -short.
//
// `make test-long` finds its tests by their calls of [Long], [InLongTier] and [ByTier]. These
// calls must therefore stand in the Test function itself, not in a helper.
package prereq

import (
	"os"
	"os/exec"
	"testing"
)

// LongVariable names the environment variable that selects the long tier when it is 1.
const LongVariable = "FANGNETZ_LONG"

// LongReason is the message with which [Long] skips a test.
const LongReason = "make test-long runs this test"

// Long marks a test or subtest that runs only in the long tier.
func Long(t testing.TB) {
	t.Helper()
	if !InLongTier() {
		t.Skip(LongReason)
	}
}

// InLongTier reports whether a test that runs in both tiers should take its full form.
func InLongTier() bool { return os.Getenv(LongVariable) == "1" }

// ByTier returns full in the long tier, and otherwise short.
func ByTier[T any](short, full T) T {
	if InLongTier() {
		return full
	}
	return short
}

// Programs requires programs that building the project does not.
func Programs(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		_, err := exec.LookPath(name)
		if err != nil && testing.Short() {
			t.Skipf("%s is not installed", name)
		}
		if err != nil {
			t.Fatalf("%s is not installed; run make deps", name)
		}
	}
}

// System marks a test that needs root or starts daemons. It never runs with -short.
func System(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("needs root or a daemon; make test runs it")
	}
	if os.Geteuid() != 0 {
		t.Fatal("this test needs root; -short skips it")
	}
}
