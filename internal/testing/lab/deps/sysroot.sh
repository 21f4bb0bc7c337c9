#!/bin/bash
# Usage: sysroot.sh DIRECTORY
#
# Unpacks the arm64 builds of the libraries in build.txt, for cross-compiling and for qemu-user.
set -euo pipefail

deps=$(dirname "$(readlink -f "$0")") root=$1 work=$1.work
. "$deps/apt.sh"

private_apt_init deb arm64
private_apt install --download-only $(grep -o 'lib[^ ]*-dev' "$deps/build.txt")
mkdir -p "$root"/{DEBIAN,usr/lib}
ln -s usr/lib "$root/lib"
for package in "$work"/archives/*.deb; do
	dpkg-deb --fsys-tarfile "$package" | tar -x -C "$root" --keep-directory-symlink
	# dpkg-shlibdeps derives the dependencies of the .deb from these files.
	dpkg-deb --control "$package" "$package.control"
	for file in symbols shlibs; do
		[ ! -e "$package.control/$file" ] || cat "$package.control/$file" >>"$root/DEBIAN/$file"
	done
done
find "$root" -lname '/*' | while read -r link; do
	ln -sfnr "$root$(readlink "$link")" "$link"
done
