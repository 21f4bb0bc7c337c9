#!/bin/bash
# Usage: deps.sh LIST...
#
# Installs the Debian packages named in deps/LIST.txt without starting or enabling a daemon.
# In a list, A|B means A if the release has it, otherwise B. The list "demo" also builds the
# lab's guest. "test" builds the kernel of its QEMU hosts, and downloads the previous release's Go
# modules. "arm64", "platforms" and "libvirt13" build the parts of other platforms. Stale files in the
# cache are removed. If nothing is missing or stale, the script needs neither root nor the network.
# On RHEL, deps/rhel.txt replaces "build" and "packages".
set -euo pipefail

lab=$(dirname "$(readlink -f "$0")")
cache=/var/cache/fangnetz
platforms=/var/cache/fangnetz-platforms
log=$cache/apt.log
tmp=
. "$lab/deps/cache.sh"
trap '[ -z "$tmp" ] || rm -rf "$tmp"' EXIT

die() {
	printf '%s\n' "make deps: $1" "${@:2}" >&2
	exit 1
}

# prepare REASON checks for root, locks the cache and creates the working directory.
prepare() {
	[ "$(id -u)" = 0 ] || die "$1." 'Run make as root: sudo env PATH="$PATH" make TARGET'
	[ -z "$tmp" ] || return 0
	mkdir -p "$cache"
	exec 9>"$cache/lock"
	flock 9
	tmp=$(mktemp -d "$cache/tmp.XXXXXX")
}

# apt_get runs apt-get with its output in the log, and shows the end of the log if it fails.
apt_get() {
	DEBIAN_FRONTEND=noninteractive apt-get -q -y -o DPkg::Lock::Timeout=600 "$@" </dev/null >>"$log" 2>&1 9>&- ||
		die "apt-get $1 failed. The last lines of $log:" "$(tail -n 15 "$log")"
}

apt_update() {
	[ -z "${updated:-}" ] || return 0
	echo "Updating the package lists (apt's output is in $log)"
	apt_get update
	updated=1
}

# progress prints a line for every 20% of apt's status stream.
progress() {
	local phase percent step last=
	while IFS=: read -r phase _ percent _; do
		[[ $percent =~ ^[0-9]+ ]] || continue
		percent=$((BASH_REMATCH[0] / 20 * 20))
		case $phase in
		dlstatus) step="downloading: $percent%" ;;
		pmstatus) step="installing: $percent%" ;;
		*) continue ;;
		esac
		[ "$step" = "$last" ] || echo "  $step"
		last=$step
	done
}

missing() {
	local entry installed
	installed=$(dpkg-query -W -f '${db:Status-Status} ${Package}\n' | sed -n 's/^installed //p')
	for entry; do
		grep -qxF -e "${entry%|*}" -e "${entry#*|}" <<<"$installed" || echo "$entry"
	done
}

install_packages() {
	local entry program packages=()
	apt_update
	for entry; do
		if [[ $entry == *'|'* && -n $(apt-cache madison "${entry%|*}") ]]; then
			entry=${entry%|*}
		fi
		packages+=("${entry#*|}")
	done
	echo "Installing ${packages[*]}" | fmt -w 100
	{ LC_ALL=C apt-get install --assume-no --no-install-recommends "${packages[@]}" 2>&1 || true; } |
		sed -En 's/^(.* newly installed|Need to get|After this operation)/  &/p'
	mkdir "$tmp/path"
	for program in invoke-rc.d deb-systemd-invoke deb-systemd-helper update-rc.d; do
		ln -s "$lab/deps/no-daemons.sh" "$tmp/path/$program"
	done
	# SYSTEMD_OFFLINE covers the maintainer scripts that call systemctl directly.
	SYSTEMD_OFFLINE=1 NEEDRESTART_SUSPEND=1 apt_get install --no-install-recommends --no-remove -o APT::Status-Fd=3 \
		-o "DPkg::Path=$tmp/path:/usr/sbin:/usr/bin:/sbin:/bin" "${packages[@]}" 3>&1 | progress
	[ ! -d /run/systemd/system ] || systemctl daemon-reload
	echo "Installed. The packages' daemons were neither started nor enabled."
}

# fetch_kernel FLAVOUR FILE downloads one of Debian's kernels. It is not installed on the host.
fetch_kernel() {
	local package
	apt_update
	package=$(apt-cache depends "linux-image-$1" | grep -o 'linux-image-[0-9][^ >]*' | sed -n 1p) ||
		die "apt has no linux-image-$1. Download Debian's linux-image-VERSION-$1 package to $2."
	echo "Downloading $package"
	(cd "$tmp" && apt_get download -o APT::Sandbox::User=root "$package")
	mv "$tmp"/linux-image-*.deb "$2"
}

# fetch_previous_modules downloads the Go modules of the previous release's cmand. The upgrade tests
# build it inside the lab, which has no network. They also report a clone that lacks that release.
fetch_previous_modules() (
	previous=$(mktemp -d)
	trap 'rm -rf "$previous"' EXIT
	cd "$lab/../../.."
	testdata/previous/checkout "$previous" 2>/dev/null || exit 0
	go list -C "$previous" -deps ./cmd/cmand >/dev/null || die "cannot download the Go modules of the previous release."
)

# build NAME FLAVOUR PACKAGE SCRIPT SOURCE... builds $cache/NAME from one of Debian's kernels,
# unless it is current.
build() {
	! cache_is_current "$1" "${@:4}" || return 0
	prepare "$cache/$1 is missing or out of date"
	[ -s "$cache/$3" ] || fetch_kernel "$2" "$cache/$3"
	echo "Building $cache/$1"
	"$4" "$cache/$3" "$tmp/$1"
	cache_install "$tmp/$1" "$1" "${@:4}"
}

# build_platform NAME SCRIPT SOURCE... builds $platforms/NAME, unless it is current. The result must
# match the installed libvirt, whose pkg-config file therefore counts as a source.
build_platform() {
	local sources=("${@:2}" "$lab/deps/apt.sh" /usr/lib/*/pkgconfig/libvirt.pc)
	! cache=$platforms cache_is_current "$1" "${sources[@]}" || return 0
	prepare "$platforms/$1 is missing or out of date"
	apt_update
	echo "Building $platforms/$1"
	"$2" "$tmp/$1" >>"$log" 2>&1 || die "${2##*/} failed. The last lines of $log:" "$(tail -n 15 "$log")"
	mkdir -p "$platforms"
	cache=$platforms cache_install "$tmp/$1" "$1" "${sources[@]}"
}

[ $# -gt 0 ] || die "usage: $0 LIST..."
umask 022
entries=$(for list; do sed 's/#.*//' "$lab/deps/$list.txt" || exit; done)
needs_guest=false
[[ " $* " != *' demo '* ]] || needs_guest=true

# Check before downloading anything: Debian's Go is too old, and sudo resets the PATH.
(cd "$lab" && go list -m >/dev/null) ||
	die 'Go 1.26 must be on the PATH (https://go.dev/dl). With sudo, run: sudo env PATH="$PATH" make TARGET'
if ! command -v apt-get >/dev/null && command -v dnf >/dev/null && [[ $* =~ ^build( packages)?$ ]]; then
	entries=$(sed 's/#.*//' "$lab/deps/rhel.txt")
	rpm --quiet -q $entries || dnf -y install $entries ||
		die 'dnf failed. Run make as root, and enable the CRB and High Availability repositories (docs/platforms.md).'
	exit
fi
system="$(. /etc/os-release && echo "$ID") $(uname -m)"
if ! command -v apt-get >/dev/null || { $needs_guest && [ "$system" != 'debian x86_64' ]; }; then
	die "the demo and the full test suite need Debian 12 or 13 on x86-64; this system is $system." \
		'Run them in a Debian VM or a privileged Debian container.' \
		'`make build` and `make test-unit` need only Go and the equivalents of these Debian packages:' \
		"$(sed '/^#/d; s/^/  /' "$lab/deps/build.txt")"
fi

wanted=$(missing $entries)
if [ -n "$wanted" ]; then
	prepare "these packages are missing: $(echo $wanted)"
	install_packages $wanted
fi
if $needs_guest && [ -n "$(cache_strays)" ]; then
	prepare "$cache has files from another version of this script"
	cache_strays | xargs -r -d '\n' rm -rf
fi
if $needs_guest; then
	build guest cloud-amd64 kernel.deb "$lab/deps/guest.sh" "$lab/guest-init.sh"
fi
if [[ " $* " == *' test '* ]]; then
	build host amd64 host-kernel.deb "$lab/deps/host-kernel.sh"
	fetch_previous_modules
fi
if [[ " $* " == *' arm64 '* ]]; then
	build_platform arm64 "$lab/deps/sysroot.sh" "$lab/deps/build.txt"
fi
if [[ " $* " == *' platforms '* ]]; then
	build_platform modular "$lab/deps/modular.sh"
	build_platform el9 "$lab/deps/el9.sh"
fi
if [[ " $* " == *' libvirt13 '* ]]; then
	build_platform libvirt13 "$lab/deps/libvirt13.sh"
fi
