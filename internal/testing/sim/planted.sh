#!/bin/sh
# planted.sh [FILE...]: plants the bugs of testdata/planted, one at a time, and says
# which kept schedule, scenario or unit test finds each, or how long new schedules take. Nothing in
# the tree changes.
set -e
cd "$(dirname "$0")/../../.."
limit=${LIMIT:-5m}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
for patch in "${@:-internal/testing/sim/testdata/planted/*.patch}"; do
	for p in $patch; do
		name=$(basename "$p" .patch)
		file=$(sed -n 's,^+++ b/,,p' "$p")
		cp "$file" "$work/$name.go"
		patch -s -F 3 "$work/$name.go" "$p"
		printf '{"Replace":{"%s":"%s"}}' "$PWD/$file" "$work/$name.go" >"$work/overlay.json"
		go test -c -overlay "$work/overlay.json" -o "$work/test" ./internal/testing/sim
		if ! (cd internal/testing/sim && "$work/test" -test.run 'TestKept$') >"$work/out" 2>&1; then
			printf '%-24s kept: %s\n' "$name" "$(sed -n 's,^    --- FAIL: TestKept/\([^ ]*\).txt .*,\1,p' "$work/out" | head -1)"
		elif ! go test -overlay "$work/overlay.json" "./$(dirname "$file")" ./internal/cmand/daemon >"$work/out" 2>&1; then
			printf '%-24s test: %s\n' "$name" "$(sed -n 's,^ *--- FAIL: \([^ ]*\) .*,\1,p' "$work/out" | tail -1)"
		elif (cd internal/testing/sim && "$work/test" -test.run '^TestSchedules$' -test.failfast -test.timeout 0 -test.v -limit "$limit" -seeds 1000000000 -stop 1) >"$work/out" 2>&1; then
			printf '%-24s NOT FOUND: %s\n' "$name" "$(grep -o '[0-9]* schedules in.*' "$work/out" | tail -1)"
		else
			printf '%-24s %s\n' "$name" "$(grep -m1 -o 'seed [0-9]* after .*' "$work/out")"
		fi
	done
done
