#!/bin/sh
# Usage: obstacle.sh DIRECTORY...
#
# Prints why this user cannot build the source in the current directory, and the remedy. It prints
# nothing if git identifies the source and the output directories can be written.
set -u

me=$(id -un 2>/dev/null || id -u) owner=$(stat -c %U .)

if [ -e .git ] && ! command -v git >/dev/null; then
	echo 'git is missing. Install it, or run make deps-build as root.'
elif [ -e .git ] && ! complaint=$(LC_ALL=C git rev-parse --verify HEAD 2>&1); then
	case $complaint in
	*'dubious ownership'* | *'unsafe repository'*)
		echo "git refuses this clone, because it belongs to another user. Run make as $owner, and use sudo for the targets that need root." \
			"If you trust the clone, you can instead run: git config --global --add safe.directory '$(pwd -P)'"
		;;
	*) echo "git cannot identify the source: $complaint" ;;
	esac
else
	for output; do
		if [ ! -e "$output" ] && [ ! -w . ]; then
			echo "$me cannot write to $(pwd -P). Run make as $owner, or in a clone of your own."
			break
		elif [ -e "$output" ] && [ -n "$(find -H "$output" -maxdepth 2 \( -type d -o -name THIRD-PARTY \) ! -writable)" ]; then
			if [ -O . ]; then
				echo "$output has files of another user. Run: sudo chown -R $me '$(pwd -P)/$output'"
			else
				echo "$me cannot write to $output. Run make as $owner, or in a clone of your own."
			fi
			break
		fi
	done
fi
