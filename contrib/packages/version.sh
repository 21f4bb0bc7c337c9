#!/bin/sh
# Usage: version.sh commit | time | package RELEASE
#
# Identifies the source in the current directory. A full clone, a shallow clone and a tarball
# from `git archive` give the same answers, and none needs a tag. A package's version is, in
# ascending order:
#
#   RELEASE~gitTIME.HASH  while the changelog has no date for RELEASE
#   RELEASE               for the commit "release: RELEASE", if the changelog has that date
#   RELEASE+gitTIME.HASH  for a later commit that has not opened the next release
#
# Uncommitted changes add ".dirty", and never get the plain version.
set -eu

# git archive fills these in. %f is the subject with hyphens for spaces and punctuation.
hash='$Format:%H$' time='$Format:%ct$' subject='$Format:%f$' dirty=
if [ -e .git ]; then
	hash=$(git rev-parse HEAD) time=$(git log -1 --format=%ct) subject=$(git log -1 --format=%f)
	git diff --quiet HEAD || dirty=dirty
	# An untracked file in these directories would be compiled or installed.
	[ -z "$(git ls-files --others --exclude-standard cmd contrib docs internal man)" ] || dirty=dirty
fi
case $hash in
'$'*) hash=unknown time=0 ;; # a plain copy of the files
esac
hash=$(printf %.8s "$hash")

case $1 in
commit) echo "$hash${dirty:+-dirty}" ;;
time) echo "$time" ;;
package)
	snapshot=git$(date -u -d "@$time" +%Y%m%d%H%M%S).$hash${dirty:+.dirty}
	if ! grep -Eq "^## $2 \([0-9]{4}-[0-9]{2}-[0-9]{2}[,)]" CHANGELOG.md; then
		echo "$2~$snapshot"
	elif [ "$subject" = "release-$2" ] && [ -z "$dirty" ]; then
		echo "$2"
	else
		echo "$2+$snapshot"
	fi
	;;
esac
