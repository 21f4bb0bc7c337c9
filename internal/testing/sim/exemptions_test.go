package sim

import (
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func (u usage) add(other usage) {
	for c, t := range other {
		u.count(c, t)
	}
}

// print writes, for each check, how often each exemption suspended it. Exemptions can overlap.
func (u usage) print(w io.Writer) {
	fmt.Fprintf(w, "%-28s %10s %7s %10s\n", "exemption", "uses", "share", "violations")
	for _, c := range slices.Sorted(maps.Keys(exemptionsFrom)) {
		total := u[counter{c, evaluations}].uses
		fmt.Fprintf(w, "%s (%d evaluations)\n", c, total)
		line := func(name string) {
			t := u[counter{c, name}]
			violations := "-"
			if t.decided > 0 {
				violations = fmt.Sprint(t.violations)
			}
			fmt.Fprintf(w, "  %-26s %10d %6.1f%% %10s\n", name, t.uses, 100*float64(t.uses)/float64(max(total, 1)), violations)
		}
		for _, e := range exemptionsFrom[c] {
			line(e.name)
		}
		if len(exemptionsFrom[c]) > 1 {
			line(anyExemption)
		}
	}
}

// quorumKind names how a cluster gets its quorum.
func (set settings) quorumKind() string {
	switch {
	case set.twoNode && set.waits:
		return "two_node wait"
	case set.twoNode:
		return "two_node"
	case set.device == "":
		return "majority"
	case set.hasWitness():
		return "witness"
	case set.device == quorumDevices[0]:
		return "quorum disk"
	}
	return "arbiter"
}

// startCount counts the starts of VMs that have an acknowledged record.
type startCount struct{ all, enforced int }

func (c startCount) percent() float64 { return 100 * float64(c.enforced) / float64(max(c.all, 1)) }

// startsByQuorum shows how often I13 was enforced, by kind of quorum.
type startsByQuorum map[string]startCount

func (q startsByQuorum) add(s *Sim) {
	c, all := q[s.set.quorumKind()], s.usage[counter{i13Start, evaluations}].uses
	q[s.set.quorumKind()] = startCount{c.all + all, c.enforced + all - s.usage[counter{i13Start, anyExemption}].uses}
}

func (q startsByQuorum) print(w io.Writer) {
	for _, kind := range sorted(q) {
		fmt.Fprintf(w, "I13 is enforced with %-14s for %5.1f%% of %d starts\n", kind, q[kind].percent(), q[kind].all)
	}
}

// checkEnforced fails if the exemptions cover too many starts. With two_node there is no minimum,
// because every split and every lone quorum can lose a record.
func (q startsByQuorum) checkEnforced(t *testing.T) {
	for kind, least := range map[string]int{"majority": 90, "quorum disk": 90, "arbiter": 90, "witness": 95} {
		if c := q[kind]; c.percent() < float64(least) {
			t.Errorf("%s: I13 is enforced for %d of %d starts; want at least %d%%", kind, c.enforced, c.all, least)
		}
	}
}

// rareExemptions apply too seldom for the regular seeds to reach them reliably.
var rareExemptions = []string{
	"added-during-drain", "any-duplicate", "definition-gone", "destroyed-by-restore", "disabled-in-one-half", "failure-before-quorum",
	"forced-quorum", "found-during-drain", "healed-since-prediction",
	"majority-gone", "ordered-before-fencing", "overruled-node-list", "pinned", "record-away", "record-lost",
	"reported-duplicate", "requester-ended", "slow-system-disk", "unseen-manual-copy",
	"dependant-races-fencing", "left-in-order", "record-not-in-quorum", "restart-after-failed-store", "unproven-guest", "unwatched-record",
	"false-alarm", "isolated-service", "restarting-node", "unlocated-dependency", "unexplained-disk-epoch",
	"setting-overwritten", "untraceable-restore", "image-name-overwritten", "paused-with-failing-probe", "host-shuts-down",
	"restored-majority", "survivor-awaits-state", "stamp-not-read", "believed-off", "setting-outside-majority", "update-overwritten",
	"higher-version-on-disk", "epoch-reused", "trapped-dependant", "storage-outlasts-unnoticed-outage",
	"left-unheard", "frozen-service-at-shutdown",
}

// checkExemptionsReached fails if the regular seeds have not used an exemption, which suggests
// that its condition or its check is dead.
func checkExemptionsReached(t *testing.T, u usage) {
	for _, e := range exemptions {
		used := slices.ContainsFunc(e.from, func(c check) bool { return u[counter{c, e.name}].uses > 0 })
		if !used && !slices.Contains(rareExemptions, e.name) {
			t.Errorf("exemption %s was never used; delete it, or add it to rareExemptions", e.name)
		}
	}
}

func TestExemptionTable(t *testing.T) {
	names := map[string]bool{}
	for _, e := range exemptions {
		if slices.Contains([]string{e.name, e.reason, e.ends}, "") || e.applies == nil || len(e.from) == 0 {
			t.Errorf("exemption %q lacks a name, a reason, an end, a condition or a check", e.name)
		}
		if names[e.name] {
			t.Errorf("two exemptions are named %s", e.name)
		}
		names[e.name] = true
		if len(slices.Compact(slices.Sorted(slices.Values(e.from)))) != len(e.from) {
			t.Errorf("exemption %s lists a check twice", e.name)
		}
	}
	for _, name := range rareExemptions {
		if !names[name] {
			t.Errorf("rareExemptions lists %s, which does not exist", name)
		}
	}
}

// TestChecksAreEvaluated verifies that each declared check has an exemption, and that the code
// evaluates it. Every exemption is therefore in use.
func TestChecksAreEvaluated(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	var source strings.Builder
	for _, file := range slices.DeleteFunc(files, func(f string) bool { return strings.HasSuffix(f, "_test.go") }) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		source.Write(text)
	}
	declared := regexp.MustCompile(`(\w+) +check = "(.*)"`).FindAllStringSubmatch(source.String(), -1)
	if len(declared) != len(exemptionsFrom) {
		t.Errorf("%d checks are declared, and %d have exemptions; want the same number", len(declared), len(exemptionsFrom))
	}
	for _, d := range declared {
		if !regexp.MustCompile(`\.(exempt|violated|forgetSettings)\(` + d[1] + `,`).MatchString(source.String()) {
			t.Errorf("check %s is never evaluated", d[1])
		}
	}
}

func TestExemptionsAreCounted(t *testing.T) {
	s := &Sim{checks: newChecks()}
	if !s.violated(i5Monotonic, subject{}, true) {
		t.Error("a violation without an exemption is accepted")
	}
	s.disturb(wipe)
	s.violated(i5Monotonic, subject{}, false)
	s.disturb(forcedQuorum)
	if s.violated(i5Monotonic, subject{}, true) || !s.exempt(i5Monotonic, subject{}) {
		t.Error("an exemption does not suspend its check")
	}
	want := usage{
		{i5Monotonic, evaluations}:     {4, 3, 2},
		{i5Monotonic, anyExemption}:    {3, 2, 1},
		{i5Monotonic, "wiped-disk"}:    {3, 2, 1},
		{i5Monotonic, "forced-quorum"}: {2, 1, 1},
	}
	if !maps.Equal(s.usage, want) {
		t.Errorf("usage = %v; want %v", s.usage, want)
	}
}
