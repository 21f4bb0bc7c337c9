#!/bin/bash
# Usage: arm64.sh COMMAND...
#
# Runs a command so that it and its children can execute arm64 programs, under qemu-user. Needs root.
# Unless the host has registered qemu-user, that happens in a new user namespace, which needs Linux 6.7.
set -euo pipefail

loader=/usr/lib/ld-linux-aarch64.so.1
case $1 in
--mount)
	[ -e $loader ] || mount -t overlay -o lowerdir=/usr/lib:/var/cache/fangnetz-platforms/arm64/usr/lib overlay /usr/lib
	! $loader --version &>/dev/null || exec "${@:2}"
	# Only a process outside the namespace can map all users into it.
	(
		while [ /proc/$$/ns/user -ef /proc/self/ns/user ]; do sleep 0.01; done
		for map in gid_map uid_map; do
			echo '0 0 4294967295' >/proc/$$/$map || kill $$
		done
	) &
	exec unshare --user --mount --keep-caps "$0" --register "${@:2}"
	;;
--register)
	until grep -q . /proc/self/uid_map; do sleep 0.01; done
	mount -t binfmt_misc binfmt_misc /proc/sys/fs/binfmt_misc
	cat /usr/lib/binfmt.d/qemu-aarch64.conf >/proc/sys/fs/binfmt_misc/register
	exec "${@:2}"
	;;
esac
exec unshare --mount "$0" --mount "$@"
