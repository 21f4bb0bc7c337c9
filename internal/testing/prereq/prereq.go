// Package prereq lets a test declare its tier and what it needs from the host. A missing
// prerequisite skips the test. That passes in `go test`, but fails `make test` and the long tier.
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

// NoHistory begins the message of a test that skips because the checkout lacks the previous release. `make test`
// accepts that, so that it also works in an unpacked archive.
const NoHistory = "the previous release is missing: "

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
		if _, err := exec.LookPath(name); err != nil {
			missing(t, name+" is not installed; run make deps")
		}
	}
}

// missing fails in the long tier, whose runner would overlook a skipped subtest.
func missing(t testing.TB, why string) {
	t.Helper()
	if InLongTier() {
		t.Fatal(why)
	}
	t.Skip(why)
}

// System marks a test that needs root or starts daemons. It never runs with -short.
func System(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("needs root or a daemon; make test runs it")
	}
	if os.Geteuid() != 0 {
		missing(t, "needs root")
	}
}
