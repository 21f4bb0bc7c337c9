#!/bin/bash
# Usage: libvirt13.sh DIRECTORY
#
# Unpacks Debian 13's libvirt, QEMU, firmware and swtpm with all their libraries. A lab host on
# Debian 12 lays DIRECTORY/usr over its own /usr. OpenSSH and corosync must match those libraries.
set -euo pipefail

root=$1 work=$1.work
. "$(dirname "$(readlink -f "$0")")/apt.sh"

private_apt_init deb "$(dpkg --print-architecture)" trixie
private_apt install --download-only libvirt-{clients,daemon,daemon-{log,lock,driver-{qemu,network,nwfilter,secret,storage}}} \
	qemu-system-x86 qemu-utils ovmf swtpm-tools corosync openssh-{client,server}
for package in "$work"/archives/*.deb; do
	dpkg-deb -x "$package" "$root"
done
# The fence agents need the modules of the installed interpreters.
rm -rf "$root"/usr/bin/{python3,perl} "$root"/usr/share/{doc,locale,man}
