#!/bin/sh
# planted.sh [PATCH...] applies each mutant (default: all of testdata/planted) as an overlay and
# reports what finds it: a kept schedule, a unit test, or a random schedule of any generator within
# $LIMIT (default 5m). It continues after a failure, and exits with status 1 if a mutant was not
# found, or did not apply or build. The tree does not change.
#
# A line "Found by: REPORT" in a patch repeats an earlier report. That finder is tried first.
set -eu
root=$(cd "$(dirname "$0")/../../.." && pwd)
sim=$root/internal/testing/sim
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
[ $# -gt 0 ] || set -- "$sim"/testdata/planted/*.patch

report() { printf '%-24s %s\n' "$name" "$*"; }

# plant writes the overlay for the mutant in $1.
plant() {
	rm -f "$work/test" &&
		file=$(sed -n 's,^+++ b/,,p' "$1") &&
		cp "$root/$file" "$work/mutant.go" &&
		patch -s -F 3 "$work/mutant.go" <"$1" &&
		printf '{"Replace":{"%s":"%s"}}' "$root/$file" "$work/mutant.go" >"$work/overlay.json"
}

# build compiles the simulation once per mutant. A mutant that a unit test finds does not need it.
build() { [ -e "$work/test" ] || go test -C "$sim" -c -vet=off -ldflags=-s -overlay "$work/overlay.json" -o "$work/test" .; }

simulate() { (cd "$sim" && "$work/test" "$@") >"$work/out" 2>&1; }

# Each finder prints its report, and fails if it does not find the mutant.

# kept runs the kept schedules that match $1.
kept() {
	! simulate -test.run "^TestKept\$/$1" -test.failfast &&
		echo "kept $(sed -n 's,^    --- FAIL: TestKept/\([^ ]*\).txt .*,\1,p' "$work/out" | head -1)"
}

# unit runs the tests of package $1 that match $2. A test finds the mutant only if it passes without it.
unit() {
	! go test -C "$root" -vet=off -failfast -overlay "$work/overlay.json" -run "$2" "./$1" >"$work/out" 2>&1 &&
		finder=$(sed -n 's,^--- FAIL: \([^ ]*\) .*,\1,p' "$work/out" | head -1) && [ -n "$finder" ] &&
		go test -C "$root" -vet=off -run "^$finder\$" "./$1" >"$work/out" 2>&1 &&
		echo "unit $1 $finder"
}

# search runs at most $1 schedules. The generators take turns, so a short search comes first.
search() {
	! simulate -test.run '^TestSchedules$' -test.v -limit "${LIMIT:-5m}" -seeds "$1" -stop 1 &&
		failure=$(grep -m1 -o '[a-z]* seed [0-9]* after .*\|no trace of .*' "$work/out") &&
		needs_mutant $(echo "$failure" | cut -d' ' -f1-3) && echo "search $failure"
}

# needs_mutant checks that the schedule "GENERATOR seed N" passes without the mutant.
needs_mutant() {
	[ "$2" != seed ] || go test -C "$sim" -vet=off -run "^TestSchedules\$/^$1\$" . -from "$3" -seeds 2 >/dev/null 2>&1 ||
		{ echo "$name: $* also fails without the mutant" >&2 && false; }
}

# again runs the finder of an earlier report.
again() {
	case ${1:-} in
	kept) build && kept "^$2.txt\$" ;;
	unit) unit "$2" "^$3\$" ;;
	search) build && search 1000 ;;
	*) false ;;
	esac
}

find_mutant() {
	kept . || unit internal/core/rgmanager . || unit "$(dirname "$file")" . ||
		search 1000 || unit internal/core/... . || unit internal/cmand/daemon . || search 1000000000
}

status=0
for patch in "$@"; do
	name=$(basename "$patch" .patch)
	if ! plant "$patch"; then
		report "NOT APPLIED"
		status=1
	elif found=$(again $(sed -n 's/^Found by: //p' "$patch")); then
		report "$found"
	elif ! build; then
		report "NOT BUILT"
		status=1
	elif found=$(find_mutant); then
		report "$found"
		echo "$name: update its \"Found by\" line" >&2
	else
		report "NOT FOUND: $(grep -o '[0-9]* schedules in.*' "$work/out" | tail -1)"
		status=1
	fi
done
exit $status
