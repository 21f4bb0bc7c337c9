#!/bin/sh
# planted.sh [PATCH...] applies each mutant (default: all of testdata/planted) as an overlay and
# reports what finds it: a kept schedule, a unit test, or a random schedule of any generator within
# $LIMIT (default 5m). It continues after a failure, and exits with status 1 if a mutant was not
# found or did not build. The tree does not change.
set -eu
root=$(cd "$(dirname "$0")/../../.." && pwd)
sim=$root/internal/testing/sim
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
[ $# -gt 0 ] || set -- "$sim"/testdata/planted/*.patch

report() { printf '%-24s %s\n' "$name" "$*"; }

# build compiles the simulation with the mutant in $1.
build() {
	file=$(sed -n 's,^+++ b/,,p' "$1") &&
		cp "$root/$file" "$work/mutant.go" &&
		patch -s -F 3 "$work/mutant.go" <"$1" &&
		printf '{"Replace":{"%s":"%s"}}' "$root/$file" "$work/mutant.go" >"$work/overlay.json" &&
		go test -C "$sim" -c -overlay "$work/overlay.json" -o "$work/test" .
}

simulate() { (cd "$sim" && "$work/test" "$@") >"$work/out" 2>&1; }

# search runs at most $1 schedules. The generators take turns, so a short search comes first.
search() { simulate -test.run '^TestSchedules$' -test.v -limit "${LIMIT:-5m}" -seeds "$1" -stop 1; }

status=0
for patch in "$@"; do
	name=$(basename "$patch" .patch)
	if ! build "$patch"; then
		report "NOT BUILT"
		status=1
	elif ! simulate -test.run '^TestKept$'; then
		report "kept: $(sed -n 's,^    --- FAIL: TestKept/\([^ ]*\).txt .*,\1,p' "$work/out" | head -1)"
	elif ! go test -C "$root" -overlay "$work/overlay.json" "./$(dirname "$file")" ./internal/core/... ./internal/cmand/daemon >"$work/out" 2>&1; then
		report "test: $(sed -n 's,^ *--- FAIL: \([^ ]*\) .*,\1,p' "$work/out" | tail -1)"
	elif ! search 1000 || ! search 1000000000; then
		report "$(grep -m1 -o '[a-z]* seed [0-9]* after .*\|no trace of .*' "$work/out")"
	else
		report "NOT FOUND: $(grep -o '[0-9]* schedules in.*' "$work/out" | tail -1)"
		status=1
	fi
done
exit $status
