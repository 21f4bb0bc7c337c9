#!/bin/sh
# Usage: control.sh TREE VERSION [ARCHITECTURE SYSROOT]
#
# Prints the control file for the package contents in TREE. The architecture and the library
# versions are those that the binaries were built for.
set -eu

tree=$(readlink -f "$1")
arch=${3:-$(dpkg --print-architecture)} sysroot=${4:-}
case $arch in
amd64) qemu=qemu-system-x86 ;;
arm64) qemu=qemu-system-arm ;;
*) qemu=qemu-system ;;
esac

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/debian"
touch "$work/debian/control" # dpkg-shlibdeps requires this file
libraries=$(cd "$work" && DEB_HOST_ARCH=$arch dpkg-shlibdeps -O ${sysroot:+"-S$sysroot"} "$tree/usr/sbin/cmand" "$tree/usr/sbin/luci")

sed "s/@VERSION@/$2/; s/@ARCH@/$arch/; s/@QEMU@/$qemu/; s/@LIBRARIES@/${libraries#shlibs:Depends=}/
s/@SIZE@/$(du -sk "$tree" | cut -f 1)/" "$(dirname "$0")/control"
