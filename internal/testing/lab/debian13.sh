#!/bin/bash
# Usage: debian13.sh COMMAND...
#
# Runs a command in a copy of this checkout on a minimal Debian 13. Needs root. The first run
# builds that system in /var/cache/fangnetz-debian13; remove the directory to start afresh.
# Packages, caches, programs and logs all stay there. The host lends its kernel, devices,
# network and trusted certificates, and read-only its Go toolchain and downloaded modules.
set -euo pipefail

checkout=$(readlink -f "$(dirname "$0")/../../..")
cache=/var/cache/fangnetz-debian13
root=$cache/root

# enter runs as process 1 of new namespaces, so no mount or process outlives the command.
# The lab needs / to be a mount point and the real root, which chroot does not provide.
enter() {
	local modules goroot
	modules=$(go env GOMODCACHE)/cache/download goroot=$(go env GOROOT)
	export GOPROXY=file:///opt/modules,$(go env GOPROXY) PATH=/opt/go/bin:/usr/sbin:/usr/bin HOME=/root LANG=C.UTF-8
	export SSL_CERT_FILE=/opt/host-certificates.crt
	unset GOROOT GOPATH GOCACHE GOMODCACHE GOTMPDIR TMPDIR XDG_CACHE_HOME LC_ALL
	mount --bind "$root" "$root"
	cd "$root"
	mkdir -p opt/go opt/modules
	mount --bind -o ro "$goroot" opt/go
	[ ! -d "$modules" ] || mount --bind -o ro "$modules" opt/modules
	mount -t proc proc proc
	mount --rbind /sys sys
	mount --rbind /dev dev
	mount -t tmpfs -o mode=755 tmpfs run
	mkdir -m 1777 run/lock
	pivot_root . .
	umount -l .
	cd /src
	hash -r
	"$@" # not exec: this shell reaps orphans
	exit
}

die() {
	echo "debian13.sh: $1" >&2
	exit 1
}

[ $# -gt 0 ] || die "usage: $0 COMMAND..."
[ "$(id -u)" = 0 ] || die 'run make as root: sudo env PATH="$PATH" make TARGET'
[ $$ != 1 ] || [ "$1" != --enter ] || enter "${@:2}"

umask 022
mkdir -p "$cache"
exec 9>"$cache/lock"
flock 9
if [ ! -d "$root" ]; then
	rm -rf --one-file-system "$root.new"
	unshare --mount mmdebstrap --mode=root --variant=important --include=make,git,ca-certificates --dpkgopt=force-unsafe-io \
		--aptopt='APT::Install-Recommends "false"' --aptopt='Acquire::Languages "none"' trixie "$root.new"
	mv "$root.new" "$root"
fi
cp --remove-destination /etc/resolv.conf /etc/hosts "$root/etc"
cp "${SSL_CERT_FILE:-/etc/ssl/certs/ca-certificates.crt}" "$root/opt/host-certificates.crt"

# bin is kept, which saves linking. Tests build the previous release from the history.
mkdir -p "$root/src"
find "$root/src" -mindepth 1 -maxdepth 1 ! -name bin -exec rm -rf {} +
tar -C "$checkout" --exclude=./{.git,.test-long,bin,dist} -c . | tar -C "$root/src" --no-same-owner -x
if [ -e "$checkout/.git" ]; then
	git clone -q --bare --no-hardlinks --dissociate "$checkout" "$root/src/.git"
	git -C "$root/src" config core.bare false
	git -C "$root/src" reset -q
fi

exec unshare --mount --pid --ipc --uts --kill-child "$0" --enter "$@"
